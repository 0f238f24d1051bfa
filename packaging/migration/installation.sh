#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Finds the installation, and the method by which it was installed: helm, manifests, or external for a tool that would revert a change.
CONFIGURATION=$(echo {ipaddresspools,l2advertisements,bgppeers,bgpadvertisements,bfdprofiles,communities}.metallb.io | tr ' ' ,)

count_lines() { # [FILE]
        awk 'NF { n++ } END { print n + 0 }' "$@"
}

filter_objects() { # NAME=VALUE...: see objects.awk
        awk -f packaging/migration/objects.awk "$@" -
}

template_implementation() { # [WORKLOAD]: prints what a new Pod would run; by default, a new speaker
        kube get "${1:-daemonset/$daemonset}" -o go-template='{{range .spec.template.spec.containers}}
                {{- if eq .name "speaker" "controller"}}'"$PROGRAM"'{{end}}{{end}}' 2>"$log" | identify ||
                die "cannot read ${1:-daemonset/$daemonset}: $(last_error)"
}

find_installation() { # sets $NAMESPACE, $RELEASE, $daemonset, $deployment and $running
        local component image implementation
        find_speakers
        [ -s "$work/found" ] || die "context \"$context\" has no speakers of MetalLB or metallb-c with that NAMESPACE and RELEASE; choose" \
                "another with: kubectl config use-context NAME, or run make deploy"
        [ "$(count_lines "$work/found")" = 1 ] ||
                die "context \"$context\" has several installations ($(awk '{ print $1 "/" $3 }' "$work/found" | one_line));" \
                        "choose one with NAMESPACE= and RELEASE=, or see docs/migrate.md, By hand"
        read -r NAMESPACE component daemonset RELEASE image _ implementation <"$work/found"
        [ "$component" = speaker ] ||
                die "$NAMESPACE/$daemonset is from Bitnami's chart, whose objects differ; see docs/migrate.md, From Bitnami's chart"
        deployment=$(awk -v ns="$NAMESPACE" -v name="${daemonset%speaker}controller" \
                '$1 == ns && $3 == name { print $3 }' "$work/workloads")
        running="$implementation ($image)"
}

is_finished() {
        local implementation
        [ -z "$is_resumed" ] || return
        implementation=$(template_implementation) || exit
        [ "$implementation" = "$target" ] && [ "$(nodes_of "$target")" = "$(nodes_of)" ]
}

find_method() { # sets $method and $installer
        local owner
        owner=$(get_daemonset 'jsonpath={.metadata.ownerReferences[*].kind}')
        [ -z "$owner" ] ||
                die "an operator manages MetalLB through a $owner object, and would revert the migration; that is not supported"
        installer=$(find_external_tool)
        if [ -n "$installer" ]; then
                method=external
        elif ! has_release; then
                method=manifests installer="the plain manifests"
        else
                check_tools helm
                read_history
                method=helm installer="Helm as release $RELEASE"
                ! is_chart_of_user || method=external installer="your own chart as release $RELEASE"
        fi
}

# Writes "NAME ADDRESS BFD_PROFILE HOLD_TIME SOURCE_ADDRESS LOCAL_ASN SECRET DISABLE_MP" for each BGPPeer, with "-" for what is not set.
read_peers() {
        kube get bgppeers.metallb.io -o go-template='{{range .items}}{{.metadata.name}} {{with .spec}}
                {{- or .peerAddress .interface "-"}} {{or .bfdProfile "-"}} {{or .holdTime "-"}}
                {{- ""}} {{or .sourceAddress "-"}} {{or .localASN "-"}}
                {{- with .passwordSecret}} {{or .name "-"}}{{else}} -{{end}} {{or .disableMP "-"}}{{end}}
{{end}}' >"$work/peers" 2>"$log" || die "cannot list the BGPPeers: $(last_error)"
}

peers_where() { # AWK_CONDITION [NAME=VALUE...]: prints their names on one line
        awk '{ address = $2; bfd_profile = $3; hold_time = $4; source_address = $5; local_asn = $6; disable_mp = $8 }
                '"$1"' { printf "%s%s", (n++ ? " " : ""), $1 }' "${@:2}" "$work/peers"
}

read_installation() { # also sets $mode
        : >"$work/values.yaml"
        find_method
        read_peers
        mode=$(awk '{ implementation = $4; mode = $9 } implementation != "metallb-c" { print mode; exit }' "$work/speakers")
        [ -n "$mode" ] || mode=$(get_daemonset 'jsonpath={.spec.template.spec.containers[*].env[?(@.name=="METALLB_BGP_TYPE")].value}')
        mode=${mode:-native}
        [ "$method" != helm ] || helm_release get values "$RELEASE" -o yaml >"$work/values.yaml" 2>"$log" ||
                die "cannot read the Helm release $RELEASE: $(last_error)"
}

# Prints the fields with which a Pod pulls images as the speakers do.
print_pull_fields() { # MORE_SECRETS
        local account name names secrets=
        account=$(speaker_account) || exit
        names=$(get_daemonset 'jsonpath={.spec.template.spec.imagePullSecrets[*].name}') || exit
        for name in $names $1; do secrets+="{name: \"$name\"}, "; done
        echo "  serviceAccountName: \"$account\""
        echo "  imagePullSecrets: [$secrets]"
}

speaker_account() {
        local name
        name=$(get_daemonset 'jsonpath={.spec.template.spec.serviceAccountName}') || exit
        echo "${name:-default}"
}

images_of() { # MANIFEST
        filter_objects only='DaemonSet|Deployment' <"$1" | sed -n 's/^[ -]*image: *//p' | tr -d "\"'" | sort -u
}

has_images_of_metallb_c() { # MANIFEST
        [[ $(images_of "$1" | sed -n '/speaker/s/^/program=/p' | identify) == *metallb-c* ]]
}

# The nodes may have deleted MetalLB's images since the migration.
test_images_of() { # MANIFEST
        local fields
        fields=$(print_pull_fields "")
        # shellcheck disable=SC2046 # a list
        test_images "$(nodes_of)" IfNotPresent "$fields" $(images_of "$1")
}
