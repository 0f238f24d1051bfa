#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# The objects that only MetalLB needs (the leftovers), above all FRR-K8s. They must outlive the last speaker of MetalLB, so that
# a node keeps its routes until its turn, and can be given back.
# Flux keeps the fields of this manager.
FIELD_MANAGER=flux-client-side-apply
KEEP="helm.sh/resource-policy=keep argocd.argoproj.io/sync-options=Prune=false kustomize.toolkit.fluxcd.io/prune=disabled"
# A go-template for the Helm release, Argo CD Application and Flux object that an object belongs to.
OWNER='{{with .metadata.annotations}}{{or (index . "meta.helm.sh/release-name") ""}}
        {{- with index . "argocd.argoproj.io/tracking-id"}}{{.}}{{end}}{{end}}'

uses_bfd() {
        [ -n "$(peers_where 'bfd_profile != "-"')" ]
}

# Prints "KIND/NAME NAME_LABEL OWNER". An Application's tracking ID has its name before the first colon.
list_with_owners() { # ARGUMENT...
        kube get "$@" -o go-template='{{range .items}}{{.kind}}/{{.metadata.name}} name={{with .metadata.labels}}
                {{- or (index . "app.kubernetes.io/name") ""}}{{end}} owner='"$OWNER"'
{{end}}' 2>"$log" | sed 's/\(owner=[^:]*\):.*/\1/' || die "cannot list MetalLB's objects: $(last_error)"
}

# Prints "NAMESPACE NAME" for the objects of this kind that run FRR-K8s. Its labels differ between versions, but its containers do not.
find_frrk8s() { # pods|daemonsets ARGUMENT...
        kube get "$@" -o go-template='{{range .items}}{{.metadata.namespace}} {{.metadata.name}}
                {{- range (or .spec.template .).spec.containers}} +{{.name}}+{{end}}
{{end}}' 2>"$log" | awk '/ \+frr\+/ && / \+reloader\+/ && !/ \+speaker\+/ { print $1, $2 }' || die "cannot list the $1: $(last_error)"
}

is_frrk8s_external() { # OWNER
        local arguments namespace name owner
        arguments=$(get_daemonset 'jsonpath={.spec.template.spec.containers[*].args}') || exit
        [[ $arguments != *frrk8s-namespace* ]] || return 0
        find_frrk8s daemonsets --all-namespaces >"$work/frr-k8s"
        while read -r namespace name; do
                [ "$namespace" = "$NAMESPACE" ] || return 0
                owner=$(list_with_owners daemonsets --field-selector "metadata.name=$name" | cut -d' ' -f3) || exit
                [ "$owner" = "$1" ] || return 0
        done <"$work/frr-k8s"
        return 1
}

# A leftover is named like FRR's objects and has the speakers' owner. Argo CD does not mark CRDs.
find_leftovers() {
        local owner pattern='^ConfigMap/(.*-)?frr-startup ' kinds=configmaps
        owner=$(list_with_owners daemonsets --field-selector "metadata.name=$daemonset" | cut -d' ' -f3)
        [ "$mode" != native ] || return 0
        if [ "$mode" = frr-k8s ] && is_frrk8s_external "$owner"; then
                remember frr-k8s external
                return
        elif [ "$mode" = frr-k8s ]; then
                remember frr-k8s own
                pattern='frr-k8s|frrk8s'
                kinds=daemonsets,deployments,validatingwebhookconfigurations,services,configmaps,secrets,serviceaccounts
                kinds+=,roles,rolebindings,clusterroles,clusterrolebindings,customresourcedefinitions
        fi
        list_with_owners "$kinds" | awk -v pattern="$pattern" -v owner="$owner" '
                $1 " " $2 ~ pattern && ($3 == owner || $1 ~ /^CustomResourceDefinition/ && $3 == "owner=") { print $1 }
        ' >"$work/state/leftovers"
}

check_other_users_of_frrk8s() {
        local name
        [ -n "$(recall frr-k8s)" ] || return 0
        other_frr_configurations >"$work/others"
        if [ "$(recall frr-k8s)" = own ]; then
                read -r name _ <"$work/others" || return 0
                die "FRRConfiguration $name needs FRR-K8s, which the migration would delete. Replace it with BGPPeers and" \
                        "BGPAdvertisements, and delete it. metallb-c cannot import routes"
        fi
        [ -s "$work/peers" ] || return 0
        name=$(awk 'NR == FNR { is_router[$2]; next }
                { for (i = 2; i <= NF; i++) if (($i in is_router || $i == "raw") && !n++) print $1 }' "$work/peers" "$work/others")
        [ -z "$name" ] ||
                die "FRRConfiguration $name may use the session of a BGPPeer, and a router accepts one session from each address." \
                        "Give it other neighbors and no raw configuration, or delete it"
        ! uses_bfd || die "the external FRR-K8s holds the UDP port of BFD on each node; remove bfdProfile from the BGPPeers first"
}

with_leftovers() { # VERB ARGUMENT...: runs kubectl on those that exist
        local names
        [ -s "$work/state/leftovers" ] || return 0
        # shellcheck disable=SC2046 # a list
        names=$(kube get $(recall leftovers) --ignore-not-found -o name 2>"$log") || die "cannot read MetalLB's objects: $(last_error)"
        [ -z "$names" ] || kube "$1" $names "${@:2}" 2>"$log" || die "cannot $1 MetalLB's objects: $(last_error)"
}

keep_leftovers() {
        with_leftovers annotate --overwrite --field-manager=$FIELD_MANAGER $KEEP >/dev/null
}

release_leftovers() {
        # shellcheck disable=SC2046 # a list
        with_leftovers annotate $(printf '%s\n' $KEEP | sed 's/=.*/-/') >/dev/null
}

delete_frrk8s_pods() { # ARGUMENT...: only those in MetalLB's namespace, because an external FRR-K8s has other users
        local names
        names=$(find_frrk8s pods "$@" | cut -d' ' -f2) || return
        [ -z "$names" ] || kube delete pods $names --ignore-not-found --request-timeout=0 --timeout="${TIMEOUT}s" >/dev/null
}

remove_leftovers() {
        [ -s "$work/state/leftovers" ] || return 0
        check_other_users_of_frrk8s
        echo "Deleting what only FRR needed."
        with_leftovers delete --ignore-not-found --request-timeout=0 --timeout="${TIMEOUT}s" >/dev/null
        [ "$(recall frr-k8s)" != own ] || delete_frrk8s_pods
}

# ---- one node ----

get_frr_configuration() { # NODE JSONPATH
        kube get $FRR_CONFIGURATIONS --all-namespaces --field-selector "metadata.name=metallb-$1" -o "jsonpath=$2"
}

# A router accepts one session from each address. FRR-K8s ends its sessions without its FRRConfiguration, but keeps the port of BFD.
stop_frrk8s_on() { # NODE
        local name namespace namespaces
        is_served $FRR_CONFIGURATIONS || return 0
        namespaces=$(get_frr_configuration "$1" '{.items[*].metadata.namespace}') || return
        for namespace in $namespaces; do
                kube delete $FRR_CONFIGURATIONS "metallb-$1" --namespace "$namespace" --ignore-not-found >/dev/null || return
        done
        uses_bfd || return 0
        name=$(find_frrk8s daemonsets | cut -d' ' -f2) || return
        if [ -n "$name" ]; then
                kube get daemonset "$name" -o yaml | filter_objects >"$work/state/orphaned" || return
                save_state
                kube delete daemonset "$name" --cascade=orphan >/dev/null || return
        fi
        delete_frrk8s_pods --field-selector "spec.nodeName=$1"
}

# An FRR that has started beside metallb-c has not got the port of BFD.
restart_frrk8s_on() { # NODE
        local found
        uses_bfd || return 0
        delete_frrk8s_pods --field-selector "spec.nodeName=$1" || return
        [ -s "$work/state/orphaned" ] || return 0
        found=$(find_frrk8s daemonsets) || return
        [ -n "$found" ] || kube create -f "$work/state/orphaned" >/dev/null
}

wait_for_frrk8s() {
        local name names kinds=daemonsets,deployments
        ! uses_bfd || kinds=deployments # the Pods may fail until they get the port
        names=$(kube get $kinds -o name 2>"$log" | awk '/frr-k8s/') || die "cannot list the $kinds: $(last_error)"
        for name in $names; do
                echo "Waiting for $name."
                kube rollout status "$name" --request-timeout=0 --timeout="${TIMEOUT}s" >"$log" 2>&1 ||
                        grep -q 'only available for RollingUpdate' "$log" ||
                        die "no speaker was replaced, because $name is not ready ($(last_error)); see: kubectl get pods,events -n" \
                                "$NAMESPACE"
        done
}
