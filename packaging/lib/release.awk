# SPDX-License-Identifier: Apache-2.0
# Reads the manifest of a Helm release, and prints what would be lost if charts/metallb replaced its chart:
#
#   keys KEY...        the speakers are from a dependency, whose values are nested under these keys
#   object KIND/NAME   an object that the charts of MetalLB and metallb-c do not have

BEGIN {
        # Objects that serve traffic or hold a user's data are recognized by their whole name. FULL stands for the chart's full name.
        NAMES["ConfigMap"] = "metallb-excludel2|FULL-(dashboard|frr-startup|frr-k8s-frr-startup)"
        NAMES["DaemonSet"] = "FULL-(speaker|frr-k8s)"
        NAMES["Deployment"] = "FULL-controller"
        NAMES["NetworkPolicy"] = "controller|default-deny"
        NAMES["Secret"] = "(frr-k8s-)?webhook-server-cert|metallb-webhook-cert|FULL-metrics-token"
        NAMES["Service"] = "metallb-webhook-service|FULL-(controller|speaker)-monitor-service"
        NAMES["CustomResourceDefinition"] = ".*[.]metallb[.]io"
        NAMES["ValidatingWebhookConfiguration"] = "metallb-webhook-configuration"
        split("ClusterRole ClusterRoleBinding Role RoleBinding ServiceAccount PodDisruptionBudget PodMonitor PrometheusRule ServiceMonitor", others)
        for (i in others) NAMES[others[i]] = "FULL([-:].*)?"
        full_name = "metallb"
}

function is_of_chart(kind, name,    pattern) {
        if ((kind, name) in is_named_by_values) return 1
        pattern = NAMES[kind]
        sub(/FULL/, full_name, pattern)
        return name ~ "^(" pattern ")$"
}

function note_workload() {
        full_name = name
        sub(/-(controller|speaker)$/, "", full_name)
        is_named_by_values["ServiceAccount", account]
        is_named_by_values["Secret", certificate]
}

# Up to 0.15.3, MetalLB's controller has no variables if the speakers and FRR are off.
function has_marks_of_controller() {
        if (has_variables) return 1
        return path == "metallb/templates/controller.yaml" && certificate ~ /^(webhook-server|metallb-webhook)-cert$/
}

function end_object(    part, i, keys, is_speaker, is_controller, is_of_subchart) {
        split(path, part, "/")
        for (i = 2; part[i] == "charts"; i += 2) keys = keys " " part[i + 1]
        is_speaker = kind == "DaemonSet" && name ~ /speaker$/
        is_controller = kind == "Deployment" && name ~ /controller$/ && has_marks_of_controller()
        is_of_subchart = path ~ /\/charts\/frr-k8s\//
        if (is_speaker && keys != "") print "keys" keys
        if (is_speaker || is_controller) note_workload()
        if (kind != "" && !is_of_subchart && !is_from_values) { kinds[++n] = kind; names[n] = name }
        kind = name = account = certificate = has_variables = is_from_values = ""
}

{ gsub(/["'\r]/, "") }
/^---/ { end_object() }
/^# Source: / { path = $3 }
/^ *kind:/ && kind == "" || /^kind:/ { kind = $2 }
/^ +name:/ && name == "" { name = $2 }
/name: METALLB_/ { has_variables = 1 }
$1 == "serviceAccountName:" { account = $2 }
$1 == "secretName:" && previous_volume == "cert" { certificate = $2 }
/^ *- name: / { previous_volume = $3 }
# The values of metallb-c create pools and advertisements. Helm sorts those after the workloads.
/--metrics-plain-http/ { is_metallb_c = 1 }
path == "metallb/templates/pools.yaml" { is_from_values = is_metallb_c }

END {
        end_object()
        for (i = 1; i <= n; i++)
                if (!is_of_chart(kinds[i], names[i])) print "object " kinds[i] "/" names[i]
}
