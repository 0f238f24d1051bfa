#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Functions that build the images for a cluster, and push them or load them into its nodes. packaging/lib/cluster.sh sources this file.

# Finds an unreachable registry before the build, by pulling a tag that does not exist.
check_registry() {
        local pull=("${container[@]}" pull -q) allow="add INSECURE=1"
        if [ "$tool" = docker ]; then allow="list it under Docker's insecure-registries"; else pull+=("$tls"); fi
        "${pull[@]}" "$REGISTRY/controller:connection-test" >"$log" 2>&1 || true # the pull always fails; its error is the result
        if grep -Eq 'x509|HTTP response to HTTPS' "$log"; then
                die "the registry $REGISTRY has no trusted TLS certificate; trust its CA, or $allow ($(last_error))"
        elif grep -Eqi 'dial tcp|no such host|connection refused|timeout|deadline exceeded' "$log"; then
                die "cannot reach the registry $REGISTRY; check its name and port ($(last_error))"
        fi
}

local_name() { # PROGRAM ARCH
        echo "localhost/metallb-c-deploy/$1:$2"
}

prepare_build() {
        lock_store
        ensure_base
        choose_libraries
}

# The tag changes with its input, so changed code or libraries restart the Pods, and no released tag is overwritten.
tag_from_input() {
        printf 'v%s-%08x' "$VERSION" "$(cksum | awk '{ print $1 }')"
}

# Sets $ids to the IDs of the images.
build_images() {
        local arch program
        ids=
        for arch in $architectures; do
                echo "Building the images for $arch with $tool. The first build takes some minutes."
                for program in $PROGRAMS; do
                        build "$arch" "$(local_name "$program" "$arch")" -f "Dockerfile.$program" --iidfile "$work/id"
                        ids+=$(cat "$work/id")
                done
        done
}

docker_push() { # PROGRAM ARCH IMAGE
        { docker tag "$(local_name "$1" "$2")" "$3" && docker push -q "$3"; } >"$log" 2>&1 || push_failed "$REGISTRY/$1" docker
}

# `docker manifest` contacts the registry itself and ignores the daemon's insecure-registries, so one architecture does without it.
push_with_docker() { # PROGRAM IMAGE
        local arch parts=() insecure=--insecure hint=
        if [ "$(wc -w <<<"$architectures")" -eq 1 ]; then
                docker_push "$1" "$architectures" "$2"
                return
        fi
        for arch in $architectures; do
                docker_push "$1" "$arch" "$2-$arch"
                parts+=("$2-$arch")
        done
        [ "${INSECURE:-0}" != 0 ] || insecure=--insecure=false hint="; for plain HTTP or an untrusted certificate, add INSECURE=1"
        { docker manifest create --amend $insecure "$2" "${parts[@]}" && docker manifest push --purge $insecure "$2"; } >"$log" 2>&1 ||
                die "the images are pushed, but docker cannot combine them into $2$hint ($(last_error))"
}

push_manifest_list() { # PROGRAM IMAGE
        local arch list
        list=$(local_name "$1" list)
        "${container[@]}" manifest rm "$list" >/dev/null 2>&1 || true # the list exists only after a failed push
        "${container[@]}" manifest create "$list" >/dev/null || return
        for arch in $architectures; do
                "${container[@]}" manifest add "$list" "containers-storage:$(local_name "$1" "$arch")" >/dev/null || return
        done
        "${container[@]}" manifest push -q --all --rm $tls "$list" "docker://$2"
}

push_images() {
        local program image
        for program in $PROGRAMS; do
                image=$REGISTRY/$program:$tag
                echo "Pushing $image."
                if [ "$tool" = docker ]; then
                        push_with_docker "$program" "$image"
                else
                        push_manifest_list "$program" "$image" >"$log" 2>&1 || push_failed "$REGISTRY/$program" "$tool"
                fi
        done
        exec 9>&-
}

provide_by_registry() { # sets $repository, $tag and $pull_policy
        check_registry
        prepare_build
        build_images
        repository=$REGISTRY tag=$(tag_from_input <<<"$ids") pull_policy=IfNotPresent
        push_images
}

# ---- without a registry ----

# The tag of loaded images depends on their sources. So a new node restarts no Pod, even if it has a new architecture or the layer
# cache is gone.
print_sources() (
        shopt -s nullglob
        echo "$libraries $SOURCE_URL"
        cat Makefile LICENSE Dockerfile.{controller,speaker} packaging/{toolchain,minimal-libs,image-root} \
                {cli,common,controller,speaker}/{,*/,*/*/,*/*/*/,*/*/*/*/}*.[ch]
)

tags_of() { # KINDS: prints the tag of each container in the release's objects of these kinds
        has_release || return 0 # so all images stay pinned, because Git can go back to any of them
        kube get "$1" -l "app.kubernetes.io/instance=$RELEASE" -o 'jsonpath={..containers[*].image}' | tr ' ' '\n' | sed 's/.*://' | sort -u
}

# Sets $kept_tags for an upgrade. Pods can have an older tag than their template, after an upgrade that failed.
plan_upgrade() {
        local current
        current=$(tags_of deployments,daemonsets)
        kept_tags=
        [ -n "$current" ] && [ "$current" != "$tag" ] || return 0
        [ -z "$down" ] ||
                die "node $down is not Ready, and every node needs the new images before a Pod is replaced. Nothing was changed." \
                        "Run $COMMAND again when it is back, or delete a node that is gone for good (kubectl delete node), or $USE_REGISTRY"
        kept_tags="$tag $current $(tags_of pods)"
}

save_images() {
        local arch program
        for arch in $architectures; do
                for program in $PROGRAMS; do
                        save "$(local_name "$program" "$arch")" "$work/$program-$arch.tar" "$repository/$program:$tag"
                done
        done
        exec 9>&-
}

provide_by_loading() { # sets $repository, $tag and $pull_policy
        read_runtimes
        cat <<END
There is no REGISTRY, so the images are built here and loaded into each node's containerd. For that, a PRIVILEGED Pod with the node's
file system runs on each node, from $LOADER_IMAGE: once for a check, and once after the build. Then it is deleted.
END
        warn_about_old_runtimes
        prepare_build
        repository=$NODE_REPOSITORY tag=$(print_sources | tag_from_input) pull_policy=Never
        plan_upgrade
        ensure_namespace
        check_nodes
        build_images
        save_images
        load_images
        test_images "$(awk '{ print $1 }' "$work/ready")" Never "" "$repository"/{controller,speaker}:"$tag"
        label_nodes
}

provide_images() {
        if [ -n "$REGISTRY" ]; then provide_by_registry; else provide_by_loading; fi
}
