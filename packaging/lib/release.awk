# SPDX-License-Identifier: Apache-2.0
# Reads the manifest of a Helm release, and prints what would be lost if charts/metallb replaced its chart:
#
#   keys KEY...        the speakers are from a dependency, whose values are nested under these keys
#   object KIND/NAME   an object that the charts of MetalLB and metallb-c do not have

function is_of_chart() {
        if (is_from_values) return 1
        if (kind ~ /^(ConfigMap|Secret|Service|Deployment|DaemonSet|NetworkPolicy)$/)
                return name ~ /controller|speaker|webhook|frr|excludel2|memberlist|dashboard|metrics-token|default-deny/
        return kind ~ /^$|Role|Monitor$|Webhook|^(CustomResourceDefinition|ServiceAccount|PrometheusRule|PodDisruptionBudget)$/
}

function end_object(    part, i, keys) {
        split(path, part, "/")
        for (i = 2; part[i] == "charts"; i += 2) keys = keys " " part[i + 1]
        if (kind == "DaemonSet" && name ~ /speaker$/ && keys != "") print "keys" keys
        if (!is_of_chart()) print "object " kind "/" name
        kind = name = is_from_values = ""
}

{ gsub(/["'\r]/, "") }
/^---/ { end_object() }
/^# Source: / { path = $3 }
/^ *kind:/ && kind == "" || /^kind:/ { kind = $2 }
/^ +name:/ && name == "" { name = $2 }
# The values of metallb-c create pools and advertisements. Helm sorts those after the workloads.
/--metrics-plain-http/ { is_metallb_c = 1 }
path == "metallb/templates/pools.yaml" { is_from_values = is_metallb_c }
END { end_object() }
