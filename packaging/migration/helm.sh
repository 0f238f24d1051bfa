#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# The method for a Helm release. Each method has the functions METHOD_check_DIRECTION, METHOD_begin_DIRECTION, METHOD_end_DIRECTION,
# METHOD_print_metallb and METHOD_pull_fields.
# `helm rollback` would replace the speakers by a rolling update, and before FRR-K8s runs. So the way back passes through a chart that
# holds MetalLB's manifest with OnDelete.
RETURN_CHART=metallb-return
ELSEWHERE="If the chart is also named elsewhere, as in a HelmChart of k3s or in Terraform, change it there too, or it will be restored."
helm_job=''

# Helm's table would not do, because a description can have line breaks. The keys of its YAML are sorted.
read_history() { # writes "REVISION STATUS CHART" to $work/history
        helm_release history "$RELEASE" --max 1000 -o yaml 2>"$log" | awk '/^  chart: / { chart = $2 } /^  revision: / { revision = $2 }
                /^  status: / { print revision, $2, chart }' >"$work/history" ||
                die "cannot read the Helm release $RELEASE: $(last_error)"
}

is_chart_of_user() {
        read_ownership
        [[ -s $work/ownership || ! $(awk 'END { print $3 }' "$work/history") =~ ^(metallb|$RETURN_CHART)-v?[0-9] ]]
}

# An upgrade to MetalLB's chart without values keeps the images of metallb-c, so the chart's name is not enough.
find_metallb_revision() { # sets $metallb_revision, which is empty if the history has none
        for metallb_revision in $(awk '$2 ~ /^(deployed|superseded)$/ && $3 ~ /^metallb-v?0\./ { print $1 }' "$work/history" | sort -rn); do
                helm_print_metallb >"$work/revision.yaml"
                has_images_of_metallb_c "$work/revision.yaml" || return 0
        done
        metallb_revision=
}

wait_for_helm() {
        local job=$helm_job
        helm_job=
        [ -z "$job" ] || wait "$job"
}

# Helm runs in a process group of its own, where Ctrl-C does not reach it, because it cannot undo half of an upgrade.
start_helm() { # ARGUMENT...
        set -m
        helm_release "$@" --history-max 0 </dev/null >"$work/notes" 2>"$log" &
        helm_job=$!
        set +m
        wait $helm_job && helm_job=
}

# After a lost connection, the last revision stays pending and blocks all others.
drop_pending_revision() {
        local revision status
        read_history
        read -r revision status _ < <(tail -n 1 "$work/history")
        [[ $status == pending-* && -n $is_resumed ]] || return 0
        kube delete secret "sh.helm.release.v1.$RELEASE.v$revision" >/dev/null
}

# Helm 4 accepts --force-conflicts only for a release that it applies on the server.
run_helm() { # ARGUMENT...
        drop_pending_revision
        start_helm "$@" && return
        helm_job=
        if grep -q 'conflicts\{0,1\} with' "$log" && start_helm "$@" --force-conflicts; then return; fi
        helm_job=
        die "helm failed: $(last_error)"
}

# ---- forward ----

render_chart() { # [RENDER_FUNCTION]: writes $work/rendered
        local repository=${repository:-$NODE_REPOSITORY} tag=${tag:-v$VERSION} pull_policy=${pull_policy:-Never}
        with_chart_arguments "${1:-render_with}" >"$work/rendered" 2>"$log" || refuse "the chart rejects the values: $(last_error)"
}

render_with() { # RELEASE CHART --reset-values ARGUMENT...
        local version
        version=$(kube get --raw /version | sed -n 's/.*"gitVersion": *"\([^"]*\)".*/\1/p') || return
        helm_release template "$1" "$2" --is-upgrade --kube-version "$version" "${@:4}"
}

render_with_override() { # RELEASE CHART --reset-values -f VALUES ARGUMENT...: the override comes before HELM_ARGS
        render_with "${@:1:5}" -f "$work/override.yaml" "${@:6}"
}

# The release's extraArgs must have no effect, because MetalLB has ignored them and an unknown flag makes a program exit. HELM_ARGS can
# remove or replace them in many ways, so the chart is rendered with and without them.
check_extra_args() {
        local program rendered removals=''
        grep -q extraArgs "$work/values.yaml" || return 0
        rendered=$(cat "$work/rendered")
        for program in $PROGRAMS; do
                echo "$program: {extraArgs: []}" >"$work/override.yaml"
                render_chart render_with_override
                [ "$(cat "$work/rendered")" = "$rendered" ] || removals+="${removals:+,}$program.extraArgs=null"
        done
        [ -z "$removals" ] || refuse "the release's values have extraArgs, which MetalLB ignores. metallb-c would get those flags, and" \
                "exits if it does not know one. Remove them with HELM_ARGS='--set $removals', or set the flags that you want in HELM_ARGS"
}

helm_check_forward() {
        local implementation key
        find_metallb_revision
        render_chart
        implementation=$(template_implementation)
        [ "$implementation" != metallb-c ] || return 0
        key=$(filter_objects only='IPAddressPool|L2Advertisement|BGPPeer|BGPAdvertisement|BFDProfile|Community' <"$work/rendered" |
                sed -n 's/^kind: //p' | sort -u | one_line)
        [ -z "$key" ] || refuse "values that MetalLB ignores would now create objects ($key). Remove those values, for example with" \
                "HELM_ARGS='--set ipAddressPools=null', and add them after the migration if you want them"
        check_extra_args
}

helm_pull_fields() {
        print_pull_fields "$(filter_objects only=DaemonSet <"$work/rendered" |
                awk '/^ *imagePullSecrets:/ { is_list = 1; next } is_list && $1 == "-" { print $3; next } { is_list = 0 }' | tr -d '"')"
}

helm_print_metallb() {
        helm_release get manifest "$RELEASE" ${metallb_revision:+--revision "$metallb_revision"}
}

upgrade_with_strategy() { # TYPE ARGUMENT...
        run_helm upgrade "${@:2}" --set "speaker.updateStrategy.type=$1"
}

helm_begin_forward() {
        echo "Upgrading the release, with its current values and the update strategy OnDelete."
        with_chart_arguments upgrade_with_strategy OnDelete
        sed -n '/^About your values/,$p' "$work/notes"
}

helm_end_forward() {
        echo "Restoring the update strategy, and removing MetalLB's permissions."
        with_chart_arguments upgrade_with_strategy "$(strategy_type)"
        last_words=$ELSEWHERE
        [ -z "$metallb_revision" ] || last_words+="
MetalLB is revision $metallb_revision of the release. A helm rollback without that number would only set the update strategy OnDelete."
}

# ---- back ----

helm_check_back() { # writes $work/metallb.yaml
        find_metallb_revision
        if [ -n "$metallb_revision" ]; then helm_print_metallb; else read_key $SAVED manifest; fi >"$work/metallb.yaml"
        [ -s "$work/metallb.yaml" ] ||
                refuse "the history of release $RELEASE has no revision of MetalLB's own chart. If you came from Bitnami's chart, run" \
                        "helm upgrade --take-ownership with that chart and your original values, and not helm rollback, which fails" \
                        "halfway: see docs/migrate.md, From Bitnami's chart. Otherwise see docs/migrate.md, By hand"
}

upgrade_to_manifest() { # NAME=VALUE...: for filter_objects
        mkdir -p "$work/chart/templates"
        printf '%s\n' 'apiVersion: v2' "name: $RETURN_CHART" 'version: 1.0.0' >"$work/chart/Chart.yaml"
        echo '{{ .Files.Get "manifest.yaml" }}' >"$work/chart/templates/all.yaml"
        filter_objects is_whole=1 "$@" <"$work/metallb.yaml" >"$work/chart/manifest.yaml"
        # The user's next upgrade can reuse these values, so they must suit MetalLB's chart.
        awk -f packaging/migration/without-images.awk "$work/values.yaml" >"$work/return-values.yaml"
        run_helm upgrade "$RELEASE" "$work/chart" --reset-values -f "$work/return-values.yaml" \
                --set "speaker.updateStrategy.type=$(strategy_type)"
}

# MetalLB's chart has no pools, so Helm would delete those that the values have created since.
keep_configuration() {
        kube annotate "$CONFIGURATION" -l app.kubernetes.io/managed-by=Helm --overwrite helm.sh/resource-policy=keep >"$log" 2>&1 ||
                die "cannot tell Helm to keep the pools and advertisements: $(last_error)"
}

helm_begin_back() {
        test_images_of "$work/metallb.yaml"
        begin_migration
        keep_configuration
        echo "Restoring MetalLB's objects, with the update strategy OnDelete."
        upgrade_to_manifest "on_delete=$daemonset"
}

helm_end_back() {
        last_words=$ELSEWHERE
        if [ -n "$metallb_revision" ]; then
                echo "Rolling back to revision $metallb_revision, which restores MetalLB's chart and the update strategy."
                run_helm rollback "$RELEASE" "$metallb_revision"
        else
                upgrade_to_manifest
                echo "The history no longer has MetalLB's chart. Its objects are restored; name that chart in your next helm upgrade."
                echo "If you had your own controller.image or speaker.image, set those values again then."
        fi
}
