#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Replaces the speakers one node at a time. A node is done when its new speaker does what the old one did, and is otherwise given back.
NODE_TIMEOUT=$((TIMEOUT < 120 ? TIMEOUT : 120))
# Whether a speaker has lost its IPs to a new member of the memberlist cluster shows only after a moment.
SETTLE_S=2

# ---- whether a node has all that it had ----

# Writes "IP POLICY" for the IPs that Services have now.
read_services() {
        kube get services --all-namespaces -o go-template='{{range $service := .items}}{{with .status.loadBalancer}}{{range .ingress}}
                {{- .ip}} {{$service.spec.externalTrafficPolicy}}
{{end}}{{end}}{{end}}' >"$work/services" 2>"$log"
}

compare_facts() { # prints what is missing
        awk -f packaging/migration/compare.awk part=services "$work/services" part=before "$work/state/facts" \
                part=now "$work/facts" part=elsewhere "$work/elsewhere"
}

# Succeeds if the node has its sessions and routes, and if some node announces each of its layer 2 IPs. Otherwise sets $problem.
has_everything() { # NODE
        local other
        : >"$work/elsewhere"
        if ! read_facts "$1" "$work/facts" || ! read_services; then
                problem="its state cannot be read ($(last_error))"
                return 1
        fi
        for other in $(nodes_of) ""; do
                problem=$(compare_facts)
                [ -n "$problem" ] || return 0
                [[ $problem != "no BGP session"* && -n $other ]] || return 1
                [ "$other" != "$1" ] && read_facts "$other" "$work/other" || continue
                cat "$work/other" >>"$work/elsewhere"
        done
}

node_report() { # NODE: MetalLB writes none, and its older versions lack the resource
        kube get configurationstates.metallb.io "speaker-$1" -o 'jsonpath={.metadata.annotations.metallb\.io/node-report}' \
                2>/dev/null || true
}

# A speaker of metallb-c without a session stays unready in order to pause a rolling update. It cannot know that the node had none.
is_ready() { # NODE
        [ "$ready" = yes ] || [[ $implementation = metallb-c && $(node_report "$1") == *'"paused":true'* ]]
}

explain_problem() { # NODE
        local cause=
        if [ "$state" != running ]; then
                cause=$(kube get pod "$pod" -o 'jsonpath={..waiting.message}' 2>&1 | one_line)
        elif [ "$implementation" = metallb-c ]; then
                cause=$(node_report "$1" | awk '{ gsub(/\\"/, "\047"); n = split($0, parts, /"(err|warn)":"|"problems":\["/)
                        for (i = 2; i <= n; i++) print substr(parts[i], 1, index(parts[i], "\"") - 1) }' | one_line)
        fi
        # The log is gone once the node is given back.
        kube logs "$pod" -c speaker --tail=1000 >"$BACKUP/$1-$implementation.log" 2>&1 || true # the file then has the error
        problem+=" (${cause:+$cause; }its log is in $BACKUP/$1-$implementation.log)"
}

# FRR-K8s serves the node until a speaker of metallb-c runs there, so a speaker that never starts costs no route.
hand_over_frrk8s() { # NODE
        [ "$pod_mode" = frr-k8s ] && [ "$handed_over" != "$pod" ] || return 0
        if [ "$implementation" = MetalLB ]; then
                restart_frrk8s_on "$1" || return
        elif [ "$state" = running ]; then
                stop_frrk8s_on "$1" || return
        else
                return 0
        fi
        handed_over=$pod
}

# Succeeds once a speaker of that implementation has all that the node had. Otherwise sets $problem.
wait_for_node() { # NODE IMPLEMENTATION SECONDS
        local $SPEAKER deadline=$((SECONDS + $3)) good_since='' handed_over=''
        while :; do
                read_speakers
                select_speaker "$1"
                problem="it has no speaker Pod"
                if [ "$implementation" = "$2" ]; then
                        hand_over_frrk8s "$1" || die "cannot hand the sessions of node $1 over; the lines above give the reason"
                        problem="its speaker $pod is not ready: $state"
                fi
                if [ "$implementation $state" = "$2 running" ] && has_everything "$1"; then
                        problem="its speaker $pod is not ready"
                        good_since=${good_since:-$SECONDS}
                        if [ $((SECONDS - good_since)) -ge $SETTLE_S ] && is_ready "$1"; then return 0; fi
                else
                        good_since=
                fi
                [ $SECONDS -lt $deadline ] && [[ ! $state =~ ^(ErrImageNeverPull|ImagePullBackOff|InvalidImageName)$ ]] || break
                sleep 1
        done
        [ -z "$pod" ] || explain_problem "$1"
        return 1
}

# ---- giving a node back ----

patch_daemonset() { # TYPE KEY
        kube patch daemonset "$daemonset" --type="$1" --patch-file "$work/state/$2" >"$log" 2>&1 ||
                die "cannot change DaemonSet $daemonset: $(last_error)"
}

set_template() { # IMPLEMENTATION
        patch_daemonset strategic "$1"
        wait_until_observed "$daemonset" || die "Kubernetes has not noticed the change of DaemonSet $daemonset"
}

# Helm 4 would refuse to change the fields that the patches have taken over, so their managers are restored too.
restore_template() {
        [ -n "$(recall restore)" ] || return 0
        set_template "$(recall restore)"
        patch_daemonset merge managers
        remember restore
        save_state
}

delete_speaker() { # POD
        kube delete pod "$1" --ignore-not-found --request-timeout=0 --timeout="${TIMEOUT}s" >/dev/null
}

# A DaemonSet creates Pods only from its current template. It has the old one just long enough for this Pod, so that it still agrees
# with Helm or Git afterwards. A GitOps tool may revert it sooner, so this repeats.
give_back() { # NODE
        local $SPEAKER deadline=$((SECONDS + TIMEOUT))
        local template managers
        [ -s "$work/state/$source" ] || die "node $1 does not work with $target: $problem"
        template=$(get_daemonset 'jsonpath={.spec.template}') && managers=$(get_daemonset 'jsonpath={.metadata.managedFields}') || exit
        remember "$target" "{\"spec\":{\"template\":{\"\$patch\":\"replace\",${template#?}}}"
        remember managers "{\"metadata\":{\"managedFields\":$managers}}"
        remember restore "$target"
        save_state
        while read_speakers && select_speaker "$1" && [ "$implementation" != "$source" ] && [ $SECONDS -lt $deadline ]; do
                set_template "$source"
                if [ -n "$pod" ]; then delete_speaker "$pod"; else sleep 1; fi
        done
        restore_template
        wait_for_node "$1" "$source" "$TIMEOUT"
}

forget_node() {
        remember node
        remember facts
        save_state
}

fail_node() { # NODE
        local reason=$problem
        echo "  $1: $reason. Giving the node back to $source."
        give_back "$1" || die "node $1 did not work with $target: $reason. It does not work with $source either: $problem." \
                "No other node was touched; see: kubectl get pods -n $NAMESPACE --field-selector spec.nodeName=$1"
        forget_node
        die "node $1 did not work with $target, and runs $source again: $reason"
}

# ---- all nodes ----

# A pause of any length is safe, provided that the DaemonSet has its template and that a node has only one BGP daemon.
secure_current_node() (
        local $SPEAKER handed_over='' deadline=$((SECONDS + 10))
        [ -n "${has_begun:-}" ] || return 0
        restore_template
        [ -n "$(recall node)" ] && [ "$mode" = frr-k8s ] || return 0
        until read_speakers && select_speaker "$(recall node)" && [ "$state" = running ] || [ $SECONDS -ge $deadline ]; do sleep 1; done
        [ "$implementation" != metallb-c ] || hand_over_frrk8s "$(recall node)"
)

# The record outlives an interruption, when the old speaker can no longer be asked.
record_node() { # NODE
        if [ "$(recall node)" != "$1" ]; then
                require_facts "$1" "$work/state/facts"
                remember node "$1"
        fi
        kube get controllerrevisions -l "controller-revision-hash=$revision" -o 'jsonpath={.items[0].data}' >"$work/state/$source"
        save_state
}

replace_node() { # NODE
        local $SPEAKER problem started=$SECONDS
        read_speakers
        select_speaker "$1"
        if [ "$implementation" = "$source" ]; then
                record_node "$1"
                delete_speaker "$pod"
        fi
        wait_for_node "$1" "$target" $NODE_TIMEOUT || fail_node "$1"
        echo "  $1 runs $target after $((SECONDS - started)) s: $(describe_facts "$work/facts")"
        forget_node
}

next_node() {
        local interrupted
        interrupted=$(recall node)
        [ -z "$interrupted" ] || interrupted=$(kube get node "$interrupted" --ignore-not-found -o 'jsonpath={.metadata.name}') || return
        if [ -n "$interrupted" ]; then echo "$interrupted"; else nodes_of "$source" | sed -n 1p; fi
}

replace_nodes() {
        local node
        wait_until_observed "$daemonset"
        while :; do
                read_speakers
                node=$(next_node)
                [ -n "$node" ] || return 0
                echo "Replacing the speaker on node $node ($(nodes_of "$target" | count_lines) of $(nodes_of | count_lines) are done)."
                replace_node "$node"
        done
}
