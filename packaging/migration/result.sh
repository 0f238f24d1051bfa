#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Measures success: every Pod is Ready and current and runs the target, and every Service has the announced IPs that it had.

# Writes "IP POLICY NAME STATE KEPT REQUEST" to $work/services for each IP of a Service, or with "-" if it has none. STATE is "idle"
# without a ready endpoint. KEPT is "no" if MetalLB would take the IP away. REQUEST changes with what the owner has asked for.
read_services() {
        kube get endpointslices,services --all-namespaces -o go-template='{{range $object := .items}}{{if eq .kind "EndpointSlice"}}
                {{- range .endpoints}}{{if ne (print .conditions.ready) "false"}}{{with $object.metadata.labels}}
                {{- $object.metadata.namespace}}/{{or (index . "kubernetes.io/service-name") ""}}
{{end}}{{end}}{{end}}{{else if eq .spec.type "LoadBalancer"}}{{.metadata.namespace}}/{{.metadata.name}} {{.spec.externalTrafficPolicy}} -
                {{- range .status.loadBalancer.ingress}}{{with .ip}},{{.}}{{end}}{{end}} {{printf "%.8s" .metadata.uid}}
                {{- urlquery (or .spec.loadBalancerIP "") .spec.externalTrafficPolicy .spec.ipFamilies}}
                {{- range $key, $value := .metadata.annotations}}
                {{- if eq $key '"$(echo \"metallb.{io,universe.tf}/{loadBalancerIPs,address-pool,allow-shared-ip}\")"'}}
                {{- urlquery (printf "%.100s" $value)}}{{end}}{{end}}
                {{- range .status.conditions}}{{if eq .type "metallb.io/IPAllocated"}} {{printf "%q" .message}}{{end}}{{end}}
{{end}}{{end}}' 2>"$log" | awk 'NF == 1 { has_endpoint[$1]; next } { n = split($3, ips, ",")
                for (i = n > 1 ? 2 : 1; i <= n; i++)
                        print ips[i], $2, $1, ($1 in has_endpoint ? "ready" : "idle"), (/"keeps IP | from pools / ? "no" : "yes"), $4
        }' >"$work/services"
}

# The facts list an IP under BGP even if no session carries a route.
add_announced() { # FACTS
        awk 'NR == FNR { if ($1 == "session") routes += $3; next } $1 == "layer2" || $1 == "bgp" && routes { print $2 }' "$1" "$1" \
                >>"$work/announced"
}

# A run that continues a migration keeps the Services from before its first change.
survey_speakers() {
        local node
        create_metrics_role
        echo "Reading what each speaker announces."
        : >"$work/announced"
        for node in $(nodes_of); do
                [ "$node" != "$(recall node)" ] || { add_announced "$work/state/facts" && continue; }
                require_facts "$node" "$work/facts"
                add_announced "$work/facts"
                echo "  $node: $(describe_facts "$work/facts" "$work/facts")"
        done
        [ ! -f "$work/before" ] || return 0
        read_services || die "cannot list the Services: $(last_error)"
        awk 'NF == 1 { is_announced[$1]; next } $1 in is_announced' "$work/announced" "$work/services" >"$work/before"
}

has_all_pods() { # otherwise sets $problem
        read_speakers
        problem=$(awk -v target="$target" -v current="$current_revision" '{ pod = "speaker " $2 " on node " $1 }
                $4 != target { print pod " runs " $4; exit }
                $3 != current { print pod " has an outdated template; delete that Pod"; exit }
                $6 != "yes" { print pod " is not Ready (" $5 ")"; exit }' "$work/speakers")
        [ -z "$problem" ] || return
        problem="a node has no speaker Pod"
        has_desired_speakers || return
        [ -n "$deployment" ] || return 0
        problem="deployment/$deployment does not run $target, or is not Ready"
        [ "$(template_implementation "deployment/$deployment")" = "$target" ] &&
                [[ $(kube rollout status --watch=false "deployment/$deployment" 2>&1) == *successfully* ]]
}

has_all_services() { # otherwise sets $problem
        local node
        : >"$work/announced"
        read_speakers
        for node in $(nodes_of); do
                read_facts "$node" "$work/facts" || { problem="the speaker on node $node cannot be read ($(last_error))" && return 1; }
                is_false_metallb "$target" && return 1
                add_announced "$work/facts"
        done
        read_services || { problem="the Services cannot be read ($(last_error))" && return 1; }
        awk -f packaging/migration/losses.awk part=excused "$work/excused" part=announced "$work/announced" \
                part=now "$work/services" part=before "$work/before" >"$work/losses" || exit
        [ -s "$work/losses" ] || return 0
        problem=$(awk 'NR <= 5 { printf "%s%s", (NR > 1 ? "; " : ""), $0 } END { if (NR > 5) printf "; and %d more", NR - 5 }' "$work/losses")
        is_yes "${ACCEPT_LOSS:-}" && sed 's/.*/Accepted: &./' "$work/losses"
}

verify_pods() {
        wait_until_observed "$daemonset"
        wait_until $NODE_TIMEOUT has_all_pods || die "$problem; see: kubectl get pods,events -n $NAMESPACE"
}

verify_result() {
        echo "Checking that every Pod runs $target, and that every Service has the IPs that it had."
        verify_pods
        wait_until $NODE_TIMEOUT has_all_services ||
                die "$problem. For the cause, see kubectl describe service, and compare your configuration with the one in $BACKUP." \
                        "If you intended this, add ACCEPT_LOSS=1"
}
