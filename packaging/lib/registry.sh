#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Functions that packaging/deploy and packaging/publish share: checking REGISTRY and reporting a failed push. Source this file after
# packaging/lib/container.sh. The caller sets $log to a file that receives the output of the tool.

read_registry() { # TARGET: validates and normalizes REGISTRY
        local host='(localhost|[a-z0-9-]+(\.[a-z0-9-]+)+)(:[0-9]+)?|[a-z0-9-]+:[0-9]+' valid
        [ -n "${REGISTRY:-}" ] || die "REGISTRY is not set; run: make $1 REGISTRY=registry.example/me"
        REGISTRY=$(printf %s "${REGISTRY%/}" | tr '[:upper:]' '[:lower:]') # a GitHub user name may have capitals; an image name may not
        valid="^($host)(/[a-z0-9]+([._-]+[a-z0-9]+)*)*\$"
        [[ $REGISTRY =~ $valid && ${#REGISTRY} -le 200 ]] ||
                die "REGISTRY=$REGISTRY is not valid; give a host and an optional path of at most 200 characters, without a scheme:" \
                        "registry.example:5000/me, or docker.io/me for Docker Hub"
        is_docker_hub || return 0
        [[ $REGISTRY =~ ^[^/]+/[^/]+$ ]] || die "Docker Hub has only repositories named USER/NAME; use REGISTRY=docker.io/USER"
}

is_docker_hub() {
        [[ ${REGISTRY%%/*} =~ ^((index|registry-1)\.)?docker\.io$ ]]
}

last_error() {
        one_line <"${log:?}"
}

access_denied() { # succeeds if $log holds a registry's refusal, not the error of a local file or socket
        sed 's/[Pp]ermission denied//g' "$log" | grep -Ei 'unauthorized|denied|forbidden|authentication required|no basic auth' >/dev/null
}

push_failed() { # REPOSITORY TOOL
        access_denied || die "cannot push to $1 ($(last_error))"
        die "the registry refused the push to $1; check that you may write there, and log in with: $2 login ${REGISTRY%%/*} ($(last_error))"
}
