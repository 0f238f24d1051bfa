#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# What a migration records in the cluster, so that a second run can continue it or undo it from any machine.
#
# The ConfigMap $PROGRESS exists from the first change to the last. Its keys:
#   strategy     the update strategy of the user, as JSON          leftovers    the objects that only MetalLB needs
#   frr-k8s      "own" or "external", if MetalLB uses FRR-K8s      dual-stack   the BGPPeers that need dualStackAddressFamily
#   node, facts  the node that is being replaced, and what it announced before
#   MetalLB, metallb-c   a patch that gives the DaemonSet that template
#   restore, managers    which of those the DaemonSet must get back, and its managedFields
#   orphaned     the DaemonSet of FRR-K8s, after it was deleted without its Pods
# The ConfigMap $SAVED has the manifest of MetalLB, and stays until MetalLB runs again.
# The ConfigMap $BEFORE has the lines of read_services for the IPs that were announced before the first change. They are compressed, so
# that about 40,000 fit. An older migration may lack it.
#
# While the command runs, a ClusterRole lets it read the metrics of the speakers. Under a GitOps tool, it leaves the DaemonSet to that
# tool, except for the few seconds in which it returns a failed node to MetalLB.
PROGRESS=metallb-migration
BEFORE=metallb-migration-services
SAVED=metallb-migration-backup
STATE_FORMAT=1
STATE_KEYS="format strategy leftovers frr-k8s dual-stack node facts MetalLB metallb-c restore managers orphaned"

read_key() { # CONFIGMAP KEY
        kube get configmap "$1" --ignore-not-found -o go-template="{{with .data}}{{with index . \"$2\"}}{{.}}{{end}}{{end}}" 2>"$log" ||
                die "cannot read ConfigMap $1: $(last_error)"
}

write_configmap() { # NAME DIRECTORY|KEY=FILE
        kube create configmap "$1" --from-file="$2" --dry-run=client -o json |
                kube apply --server-side --force-conflicts -f - >"$log" 2>&1 || die "cannot write ConfigMap $1: $(last_error)"
}

recall() { # KEY
        cat "$work/state/$1"
}

# The value reaches the cluster with the next save_state.
remember() { # KEY [VALUE]
        printf %s "${2:-}" >"$work/state/$1"
}

save_state() {
        write_configmap $PROGRESS "$work/state"
}

load_state() { # sets $is_resumed, and writes $work/before if the cluster has it
        local key
        mkdir "$work/state"
        is_resumed=$(read_key $PROGRESS format)
        [ "${is_resumed:-$STATE_FORMAT}" = $STATE_FORMAT ] || die "a later version began this migration; continue it with that version"
        for key in $STATE_KEYS; do
                remember "$key"
                [ -z "$is_resumed" ] || read_key $PROGRESS "$key" >"$work/state/$key"
        done
        remember format $STATE_FORMAT
        [ -n "$is_resumed" ] || return 0
        kube get configmap $BEFORE --ignore-not-found -o go-template='{{base64decode .binaryData.services}}' >"$work/before.gz"
        [ ! -s "$work/before.gz" ] || gzip -d "$work/before.gz"
}

begin_migration() {
        [ -n "$is_resumed" ] || get_daemonset 'jsonpath={.spec.updateStrategy}' >"$work/state/strategy"
        gzip -c "$work/before" >"$work/before.gz"
        write_configmap $BEFORE "services=$work/before.gz"
        save_state
        has_begun=yes
}

# Only MetalLB's own manifest is saved: a later run finds objects that this command has changed.
save_metallb() {
        local implementation is_saved
        implementation=$(template_implementation)
        is_saved=$(read_key $SAVED format)
        [ "$implementation" != metallb-c ] || return 0
        if [ -n "$is_saved" ]; then
                [ -z "$is_resumed" ] || return 0
                [ "$implementation" = MetalLB ] || return 0
        fi
        mkdir "$work/saved"
        printf $STATE_FORMAT >"$work/saved/format"
        "${method}_print_metallb" >"$work/saved/manifest"
        [ -s "$work/saved/manifest" ] || return 0
        cat "$work/saved/manifest" >"$BACKUP/metallb.yaml"
        write_configmap $SAVED "$work/saved"
}

end_migration() {
        [ "$direction" = forward ] || kube delete configmap $SAVED --ignore-not-found >/dev/null
        kube delete configmap $PROGRESS $BEFORE --ignore-not-found >/dev/null
}

strategy_type() {
        if grep -q '"OnDelete"' "$work/state/strategy"; then echo OnDelete; else echo RollingUpdate; fi
}
