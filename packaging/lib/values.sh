#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Prints what a user must commit, if something other than these scripts manages the workloads.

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
