#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# The method for Argo CD, Flux, a parent chart, and whatever else owns the workloads. The user changes them there, and this command
# replaces the Pods.

is_chart() {
        [ -n "$(get_daemonset 'jsonpath={.metadata.labels.helm\.sh/chart}')" ]
}

is_committed() {
        [ "$(template_implementation)" = "$target" ] && [ "$(get_daemonset 'jsonpath={.spec.updateStrategy.type}')" = OnDelete ]
}

wait_for_commit() {
        local deadline=$((SECONDS + TIMEOUT))
        echo "Waiting for that change to reach the cluster."
        until is_committed; do
                [ $SECONDS -lt $deadline ] ||
                        die "DaemonSet $daemonset does not have the template of $target and the update strategy OnDelete yet"
                sleep 2
        done
}

print_values() {
        local program is_frr=false is_frrk8s=false is_external=false
        case $mode/$(recall frr-k8s) in
        frr/*) is_frr=true ;;
        frr-k8s/external) is_external=true ;;
        frr-k8s/*) is_frrk8s=true ;;
        esac
        for program in $PROGRAMS; do
                echo "$program:"
                echo "  image: {repository: \"$repository/$program\", tag: \"$tag\", pullPolicy: $pull_policy}"
                [ "$program" = speaker ] || [ -n "$REGISTRY" ] || echo "  nodeSelector: {$IMAGE_LABEL/$tag: loaded}"
        done
        cat <<END
  frr: {enabled: $is_frr}
  updateStrategy: {type: OnDelete}
frrk8s: {enabled: $is_frrk8s, external: $is_external}
rbac: {keepMetalLB: true}
END
}

describe_commit() {
        echo
        echo "MetalLB is installed by $installer. Make this change there, in ONE commit:"
        if is_chart; then
                echo "Replace MetalLB's chart with charts/metallb of this repository, keep the release name, and merge these values" \
                        "into yours:"
                echo
                print_values
        elif [ "$daemonset" = speaker ]; then
                write_kustomization '{"type": "OnDelete"}'
                in_namespace manifests/migration/rbac.yaml >"$BACKUP/metallb-c/migration-rbac.yaml"
                sed 's/^resources: \[/&migration-rbac.yaml, /' "$BACKUP/metallb-c/kustomization.yaml" >"$work/kustomization"
                cat "$work/kustomization" >"$BACKUP/metallb-c/kustomization.yaml"
                echo "Replace MetalLB's manifest with the kustomization in $BACKUP/metallb-c, which has your settings."
        else
                echo "Replace MetalLB's manifest with manifests/metallb.yaml and manifests/migration/rbac.yaml. Set the images to"
                echo "$repository/{controller,speaker}:$tag, METALLB_BGP_TYPE to $mode, and the DaemonSet's update strategy to OnDelete."
        fi
        [ -z "$(recall dual-stack)" ] || echo "In a later commit, add dualStackAddressFamily: true to BGPPeer $(recall dual-stack)."
        echo
}

external_check_forward() {
        [ -z "${HELM_ARGS:-}" ] || refuse "HELM_ARGS has no effect on an installation by $installer; remove it"
}

external_pull_fields() {
        print_pull_fields ""
}

external_print_metallb() {
        : # Git has it
}

external_begin_forward() {
        is_committed && return
        describe_commit
        wait_for_commit
}

external_end_forward() {
        echo "Now commit the last change: set the speakers' update strategy back to $(strategy_type), and remove rbac.keepMetalLB" \
                "or the roles of the migration. That restarts no Pod."
}

external_check_back() {
        :
}

external_begin_back() {
        begin_migration
        if ! is_committed; then
                echo "metallb-c is installed by $installer. In ONE commit there, restore MetalLB's chart or manifest, and set the speakers'"
                echo "update strategy to OnDelete (the value speaker.updateStrategy.type)."
                wait_for_commit
        fi
        get_daemonset yaml >"$work/metallb.yaml"
        test_images_of "$work/metallb.yaml"
}

external_end_back() {
        echo "Now commit the last change: set the speakers' update strategy back to $(strategy_type). That restarts no Pod."
}
