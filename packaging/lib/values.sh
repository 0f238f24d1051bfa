#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Prints what a user must commit, if something other than these scripts manages the workloads.

# Argo CD 2 marks its objects only with a label that the chart sets too. They are recognized by its field manager, or by the chart's
# labels without a release.
find_external_tool() { # prints the tool that manages the DaemonSet, if there is one
        local metadata
        metadata=$(get_daemonset 'jsonpath={.metadata.labels}{.metadata.managedFields[*].manager}{.metadata.annotations}') || exit
        case $metadata in
        *argocd.argoproj.io/tracking-id* | *argocd.argoproj.io/instance* | *argocd-controller*) echo "Argo CD" ;;
        *argocd-application-controller*) echo "Argo CD" ;;
        *toolkit.fluxcd.io/name*) echo Flux ;;
        *objectset.rio.cattle.io/*) echo "Fleet or k3s" ;;
        *meta.helm.sh/release-name*) ;;
        *helm.sh/chart*) echo "a tool that renders the chart" ;;
        *) [ "$daemonset" = speaker ] || echo "a tool that renames the objects" ;;
        esac
}

has_helm_release_of_flux() { # TOOL
        [ "$1" = Flux ] && has_release
}

print_edit_rule() { # TOOL
        local parent="With a parent chart, also keep that object's chart, and follow docs/migrate.md, In a parent chart."
        if [ "$1" = "Argo CD" ]; then
                echo "Edit your own Application, and keep its metadata.name, metadata.namespace, destination and helm.releaseName."
                echo "$parent"
        elif has_helm_release_of_flux "$1"; then
                echo "Edit your own HelmRelease. Keep its metadata.name, metadata.namespace, releaseName, targetNamespace and"
                echo "storageNamespace, and add none that is absent."
                echo "$parent"
        elif [ "$1" = Flux ]; then
                echo "Edit the files of your own Kustomization, and keep its metadata.name and metadata.namespace."
        else
                return 0
        fi
        echo "Otherwise $1 can uninstall it, and DELETE YOUR POOLS. See docs/migrate.md, With GitOps and layer 2."
}

chart_of() { # DAEMONSET: prints the name or the alias of its chart, if it has one
        kube get daemonset "$1" -o 'jsonpath={.metadata.labels.helm\.sh/chart}' | sed -E 's/-v?[0-9]+\.[0-9]+\.[0-9].*//'
}

image_values() { # ends inside the speaker's values
        local program
        for program in $PROGRAMS; do
                echo "$program:"
                echo "  image: {repository: \"$repository/$program\", tag: \"$tag\", pullPolicy: $pull_policy}"
        done
}

kustomize_images() {
        local program
        echo 'images:'
        for program in $PROGRAMS; do echo "  - {name: metallb-c/$program, newName: \"$repository/$program\", newTag: \"$tag\"}"; done
}

print_nested() { # HEADING KEYS VALUES
        local key indent=
        printf '%s\n\n' "$1"
        for key in $2; do
                echo "$indent$key:"
                indent+="  "
        done
        sed "s/^/$indent/" <<<"$3"
        echo
}

# Only a Helm release can show that the chart is a dependency. It cannot show the opposite, because Argo CD may have taken it over.
print_values() { # CHART VALUES
        if has_release && (read_ownership) 2>/dev/null && grep -q '^keys' "$work/ownership"; then
                print_nested "Merge these values into yours:" "$(sed -n 's/^keys //p' "$work/ownership")" "$2"
        else
                print_nested "If you use the chart directly, merge these values into yours:" "" "$2"
                print_nested "If it is a dependency of your own chart (an umbrella chart), merge these instead:" "$1" "$2"
        fi
}
