#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Reads what each speaker does, from its metrics and from FRR. The result is a list of facts:
#
#   session ROUTER PREFIXES   an established BGP session, and the number of prefixes that it carries
#   layer2 IP, bgp IP         an IP that the node announces
#   invalid                   the speaker has rejected a configuration, and has loaded no other since
#   metallb-c                 the program says that it is metallb-c
port_forward='' has_metrics_role='' token_time=''
TOKEN_REUSE_S=300 # half of the shortest lifetime that Kubernetes allows

# Writes "NODE POD REVISION IMPLEMENTATION STATE READY PORT SCHEME MODE" for each speaker Pod that is not being deleted to
# $work/speakers. STATE is "running", or why it is not. A Pod that is not scheduled yet is left out.
read_speakers() {
        kube get pods -o go-template='{{range $pod := .items}}{{range .metadata.ownerReferences}}
                {{- if and (eq .name "'"$daemonset"'") $pod.spec.nodeName (not $pod.metadata.deletionTimestamp)}}{{with $pod}}
                {{- $state := .status.phase}}{{$ready := "no"}}
                {{- range .status.containerStatuses}}{{if eq .name "speaker"}}{{if .state.running}}{{$state = "running"}}{{end}}
                        {{- with .state.waiting}}{{$state = .reason}}{{end}}
                        {{- if .state.terminated}}{{$state = "Exited"}}{{end}}{{end}}{{end}}
                {{- range .status.conditions}}{{if and (eq .type "Ready") (eq .status "True")}}{{$ready = "yes"}}{{end}}{{end}}
                {{- .spec.nodeName}} {{.metadata.name}} {{index .metadata.labels "controller-revision-hash"}} {{$state}} {{$ready}}
                {{- range .spec.containers}}{{if eq .name "speaker"}} '"$PROGRAM"'{{range .args}} {{printf "%q" .}}{{end}}
                        {{- range .ports}} port={{.name}}{{end}}
                        {{- range .env}}{{if eq .name "METALLB_BGP_TYPE"}} mode={{or .value "native"}}{{end}}{{end}}{{end}}{{end}}
{{end}}{{end}}{{end}}{{end}}' 2>"$log" | identify | awk '{
                scheme = / port=metricshttps/ ? "https" : "http"; port = scheme == "https" ? 9120 : 7472; mode = "native"
                for (i = 7; i <= NF; i++) {
                        if ($i ~ /^"--?port=/) { port = $i; gsub(/[^0-9]/, "", port) }
                        if ($i ~ /^mode=/) mode = substr($i, 6)
                }
                print $1, $2, $3, $6, $4, $5, port, scheme, mode
        }' | sort >"$work/speakers" || die "cannot list the speakers: $(last_error)"
        current_revision=$(kube get controllerrevisions -o go-template='{{range $revision := .items}}{{range .metadata.ownerReferences}}
                {{- if eq .name "'"$daemonset"'"}}{{$revision.revision}} {{index $revision.metadata.labels "controller-revision-hash"}}
{{end}}{{end}}{{end}}' 2>"$log" | sort -n | sed -n '$s/.* //p') || die "cannot list the revisions of the speakers: $(last_error)"
}

nodes_of() { # [IMPLEMENTATION]
        awk -v wanted="${1:-}" 'wanted == "" || $4 == wanted { print $1 }' "$work/speakers"
}

# Prints the nodes whose speaker must be replaced. Those whose speaker does not run come first, because they serve nothing.
nodes_left() {
        awk -v target="$target" -v current="$current_revision" '$4 != target || $3 != current { print ($5 == "running"), $1 }' \
                "$work/speakers" | sort | cut -d' ' -f2
}

has_desired_speakers() {
        [ "$(count_lines "$work/speakers")" -ge "$(get_daemonset 'jsonpath={.status.desiredNumberScheduled}')" ]
}

# Sets the variables of the node's speaker. All are empty if it has none. The caller declares them with `local $SPEAKER`.
SPEAKER="pod revision implementation state ready port scheme pod_mode"
select_speaker() { # NODE
        read -r _ pod revision implementation state ready port scheme pod_mode <<<"$(awk -v node="$1" '$1 == node' "$work/speakers")"
}

# ---- metrics ----

# Over HTTPS, a speaker requires a token that may read /metrics, and it needs the permission to verify one. It gets its own token, so
# it learns nothing.
create_metrics_role() {
        local account
        account=$(speaker_account) || exit
        has_metrics_role=yes
        kube apply -f - >"$log" 2>&1 <<END || die "cannot create the role that lets this command read the speakers' metrics: $(last_error)"
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "$NAMESPACE:migration-metrics"}
rules:
  - {nonResourceURLs: [/metrics], verbs: [get]}
  - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
  - {apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "$NAMESPACE:migration-metrics"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "$NAMESPACE:migration-metrics"}
subjects: [{kind: ServiceAccount, name: "$account", namespace: "$NAMESPACE"}]
END
}

remove_metrics_role() {
        [ -z "$has_metrics_role" ] ||
                KUBERC=off kubectl --context "$context" --request-timeout=20s delete --ignore-not-found clusterrolebinding,clusterrole \
                        "$NAMESPACE:migration-metrics" >/dev/null
}

# The token is in a file, because other users of this machine can see a command line.
write_metrics_kubeconfig() {
        local token
        [ -z "$token_time" ] || [ $((SECONDS - token_time)) -ge $TOKEN_REUSE_S ] || return 0
        token=$(kube create token "$(speaker_account)" --duration=$((2 * TOKEN_REUSE_S))s 2>"$log") || return
        token_time=$SECONDS
        printf '%s\n' 'apiVersion: v1' 'kind: Config' 'current-context: speaker' "users: [{name: speaker, user: {token: \"$token\"}}]" \
                'clusters: [{name: speaker, cluster: {server: "https://127.0.0.1", insecure-skip-tls-verify: true}}]' \
                'contexts: [{name: speaker, context: {cluster: speaker, user: speaker}}]' >"$work/kubeconfig"
}

stop_port_forward() {
        [ -n "$port_forward" ] || return 0
        kill -- "-$port_forward" 2>/dev/null || true # it ends by itself after an error
        wait "$port_forward" 2>/dev/null || true # its status is that of the signal
        port_forward=
}

# The command gets a process group of its own, so that it can be stopped even if kubectl is a wrapper that waits for the real one.
fetch_through_port_forward() {
        local address='' status=0 deadline=$((SECONDS + 20))
        write_metrics_kubeconfig || return
        : >"$work/forwarding"
        set -m
        kubectl --context "$context" --namespace "$NAMESPACE" port-forward --address 127.0.0.1 "pod/$pod" ":$port" \
                </dev/null >"$work/forwarding" 2>"$log" &
        port_forward=$!
        set +m
        while [ -z "$address" ] && [ $SECONDS -lt $deadline ] && kill -0 $port_forward 2>/dev/null; do
                sleep 0.1
                address=$(sed -n 's/^Forwarding from \([0-9.:]*\) .*/\1/p' "$work/forwarding")
        done
        [ -n "$address" ] && kubectl --kubeconfig "$work/kubeconfig" --server "$scheme://$address" --request-timeout=20s \
                get --raw /metrics >"$work/metrics" 2>"$log" || status=1
        stop_port_forward
        return $status
}

# The API server's proxy cannot pass a token on. A forwarded port reaches only the node's loopback address, on which the plain HTTP of
# MetalLB 0.14 and 0.15 does not listen by default.
fetch_metrics() {
        if [ "$scheme" = http ]; then
                kube get --request-timeout=10s --raw "/api/v1/namespaces/$NAMESPACE/pods/$pod:$port/proxy/metrics" \
                        >"$work/metrics" 2>"$log" && return
        fi
        fetch_through_port_forward
}

# ---- FRR ----

print_frr_sessions() { # NAMESPACE POD
        kubectl --context "$context" --namespace "$1" exec "$2" -c frr -- vtysh -c 'show bgp vrf all summary json' </dev/null 2>"$log" |
                tr -d ' \n' | tr '{' '\n' | awk -f packaging/migration/frr-sessions.awk
}

# An external FRR-K8s can have sessions that are not MetalLB's.
print_frrk8s_sessions() { # NODE
        local found routers
        found=$(find_frrk8s pods --all-namespaces --field-selector "spec.nodeName=$1" | sed -n 1p) || return
        [ -n "$found" ] || return 0
        routers=$(get_frr_configuration "$1" '{..neighbors[*].address} {..neighbors[*].interface}' 2>"$log") || return
        print_frr_sessions "${found% *}" "${found#* }" | awk -v routers=" $routers " 'index(routers, " " $2 " ")'
}

# ---- facts ----

# Writes the facts of the node's speaker to a file. If that fails, $log says why. A speaker that does not run announces nothing.
read_facts() { # NODE FILE
        local $SPEAKER
        select_speaker "$1"
        : >"$2"
        [ "$state" = running ] || return 0
        fetch_metrics || return
        awk -f packaging/migration/metrics.awk "$work/metrics" >"$2"
        [ "$implementation" = MetalLB ] && [ -s "$work/peers" ] || return 0
        case $pod_mode in
        frr) print_frr_sessions "$NAMESPACE" "$pod" >>"$2" ;;
        frr-k8s) print_frrk8s_sessions "$1" >>"$2" ;;
        esac
}

# A layer 2 IP may now be on another node, so those from before are counted.
describe_facts() { # BEFORE NOW
        awk 'is_now && $1 == "session" { routers = routers (routers ? ", " : "") $2 } !is_now && $1 == "layer2" { n++ } END {
                printf "%s", (routers ? "BGP sessions with " routers : "no BGP session")
                if (n) printf "; its %s announced", (n == 1 ? "layer 2 IP is" : n " layer 2 IPs are") }' "$1" is_now=1 "$2"
}

# The name of an image can hide which program it has.
is_false_metallb() { # EXPECTED: looks at $work/facts, and sets $problem
        [ "$1" = MetalLB ] && grep -q '^metallb-c' "$work/facts" && problem="the image under MetalLB's template is that of metallb-c"
}

# MetalLB's metric stays at 1 if a correction restores the configuration that it already has. Since 0.15.3, it also has a condition,
# which follows such a correction, but can be True while MetalLB rejects the ConfigMap bgpextras.
# A condition beside a node report is that of metallb-c, and may be a leftover.
reports_valid_configuration() { # NODE
        local found
        is_served configurationstates.metallb.io || return
        found=$(kube get configurationstates.metallb.io "speaker-$1" --ignore-not-found \
                -o 'jsonpath={.status.conditions[?(@.type=="configReconcilerValid")].status}{.metadata.annotations.metallb\.io/node-report}') ||
                exit
        [ "$found" = True ]
}

require_facts() { # NODE FILE
        local deadline=$((SECONDS + 10)) # a new role takes a moment
        until read_facts "$@"; do
                [ $SECONDS -lt $deadline ] ||
                        die "cannot read what the speaker on node $1 announces ($(last_error)). That needs its metrics," \
                                "kubectl port-forward and kubectl exec; without them, see docs/migrate.md, By hand"
                sleep 1
        done
        grep -q '^invalid' "$2" || return 0
        reports_valid_configuration "$1" && return
        die "the speaker on node $1 has rejected a configuration, so a new speaker may lack routes. Correct the object that its log" \
                "names: kubectl logs -n $NAMESPACE daemonset/$daemonset -c speaker. If that object is already corrected or deleted," \
                "create an unused IPAddressPool with autoAssign: false, because MetalLB reports the error until the next change"
}
