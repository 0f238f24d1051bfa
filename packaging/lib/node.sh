#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Functions that load images into the nodes' containerd through the Kubernetes API, and test that the nodes can use an image. For loading,
# a privileged Pod on each node runs packaging/on-node. packaging/lib/cluster.sh sources this file.
LOADER_IMAGE=${LOADER_IMAGE:-docker.io/library/busybox:1.37}
LOADER_LABEL=metallb.io/image-loader
# No registry can have a name in this top-level domain (RFC 2606).
NODE_REPOSITORY=local.invalid/metallb-c
# The prefix of the node label that says which tag a node has. The chart keeps the controller on those nodes. A kustomization
# cannot derive a label from a tag, so it selects the nodes by the name "any".
IMAGE_LABEL=images.metallb.io
NODES_AT_ONCE=8
USE_REGISTRY="use a registry instead: $COMMAND REGISTRY=registry.example/me"
has_loaders='' loading=''

# Writes "NAME READY ARCHITECTURE RUNTIME SYSTEM" for each Linux node to $work/nodes. Sets $down to the nodes that are not Ready.
read_runtimes() {
        local name runtime system
        kube get nodes -l kubernetes.io/os=linux -o go-template='{{range .items}}{{$ready := "no"}}{{range .status.conditions}}
                {{- if and (eq .type "Ready") (eq .status "True")}}{{$ready = "yes"}}{{end}}{{end}}
                {{- .metadata.name}} {{$ready}} {{with .status.nodeInfo}}{{.architecture}} {{.containerRuntimeVersion}} {{.osImage}}{{end}}
{{end}}' >"$work/nodes" 2>"$log" || die "cannot list the nodes: $(last_error)"
        down=$(awk '$2 != "yes" { printf "%s%s", (n++ ? ", " : ""), $1 }' "$work/nodes")
        awk '$2 == "yes"' "$work/nodes" >"$work/ready"
        [ -s "$work/ready" ] || die "no node is Ready; see: kubectl get nodes"
        while read -r name _ _ runtime system; do
                [[ $system != Talos* ]] || die "node $name runs Talos, which has no client for containerd; $USE_REGISTRY"
                [[ $runtime == containerd://* ]] ||
                        die "node $name runs $runtime, but images can be loaded only into containerd; $USE_REGISTRY"
        done <"$work/ready"
}

warn_about_old_runtimes() {
        local old
        old=$(awk '{ split($4, v, /[^0-9]+/) } v[2] == 1 && (v[3] < 6 || v[3] == 6 && v[4] < 25 || v[3] == 7 && v[4] < 10) {
                printf "%s%s", (n++ ? ", " : ""), $1 }' "$work/ready")
        [ -z "$old" ] || echo "Warning: containerd on $old is older than 1.6.25 or 1.7.10, and cannot pin images." \
                "If a disk fills up, the kubelet deletes the unused ones; run $COMMAND again then."
}

# The Pod ends by itself if this script is killed.
begin_pod() { # NODE NAME
        cat <<END
---
apiVersion: v1
kind: Pod
metadata: {generateName: $2-, labels: {$LOADER_LABEL: "true"}}
spec:
  nodeName: "$1"
  hostNetwork: true
  tolerations: [{operator: Exists}]
  restartPolicy: Never
  terminationGracePeriodSeconds: 0
  activeDeadlineSeconds: $((2 * TIMEOUT))
  automountServiceAccountToken: false
END
}

loader_pod() { # NODE
        begin_pod "$1" image-loader
        cat <<END
  volumes: [{name: host, hostPath: {path: /}}]
  containers:
    - name: loader
      image: "$LOADER_IMAGE"
      imagePullPolicy: IfNotPresent
      command: [sleep, "$((2 * TIMEOUT))"]
      securityContext: {privileged: true, runAsUser: 0}
      volumeMounts: [{name: host, mountPath: /host}]
END
}

loader_pods() {
        local name
        while read -r name _; do loader_pod "$name"; done <"$work/ready"
}

stop_loaders() {
        local pid
        for pid in $loading; do kill "$pid" 2>/dev/null || true; done # it may have ended
        [ -n "$has_loaders" ] || return 0
        has_loaders=
        kube delete pods -l $LOADER_LABEL >/dev/null ||
                echo "${0##*/}: privileged Pods may be left; run: kubectl delete pods -n $NAMESPACE -l $LOADER_LABEL" >&2
}

# Writes "NODE POD STATE DETAIL" for each Pod to $work/loaders. The detail of a running Pod is the ID of its container.
read_loaders() {
        kube get pods -l $LOADER_LABEL -o go-template='{{range .items}}{{.spec.nodeName}} {{.metadata.name}} {{.status.phase}}
                {{- with .status.message}} {{.}}{{end}}{{range .status.containerStatuses}}
                {{- with .state.waiting}} {{.reason}}{{else}} {{.containerID}}{{end}}{{end}}
{{end}}' >"$work/loaders" 2>"$log" || die "cannot list the Pods that load the images: $(last_error)"
}

create_pods() { # REFUSAL ADVICE COMMAND...: creates the Pods that the command prints, and sets $policies to their pull policies
        local refusal=$1 advice=$2 deadline=$((SECONDS + 10))
        shift 2
        has_loaders=yes
        stop_loaders # those of a run that was killed
        has_loaders=yes
        # A new namespace gets its service account a moment later.
        until policies=$("$@" | kube create -f - -o 'jsonpath={..imagePullPolicy}' 2>"$log"); do
                grep -q 'serviceaccount "default" not found' "$log" && [ $SECONDS -lt $deadline ] ||
                        die "the cluster refuses $refusal ($(sed -n 1p "$log")); $advice"
                kube delete pods -l $LOADER_LABEL >/dev/null
                sleep 1
        done
}

start_loaders() {
        local node phase detail policies deadline=$((SECONDS + TIMEOUT))
        create_pods "the privileged Pods that load the images" "$USE_REGISTRY" loader_pods
        [[ $policies != *Always* ]] || die "the cluster pulls every image from a registry (AlwaysPullImages); $USE_REGISTRY"
        while read_loaders && read -r node _ phase detail < <(awk '$3 != "Running"' "$work/loaders"); do
                [[ $detail != ImagePullBackOff && $detail != InvalidImageName ]] ||
                        die "node $node cannot pull $LOADER_IMAGE; set LOADER_IMAGE to an image with sh, sleep and chroot, or $USE_REGISTRY"
                [ "$phase" = Pending ] && [ $SECONDS -lt $deadline ] ||
                        die "the Pod that loads the images does not run on node $node ($phase $detail); fix the node, or $USE_REGISTRY"
                sleep 1
        done
}

on_node() { # NODE ARGUMENT...: without the timeout of kube(), which a transfer can exceed
        local pod id
        read -r _ pod _ id < <(awk -v node="$1" '$1 == node' "$work/loaders")
        shift
        kubectl --context "$context" --namespace "$NAMESPACE" exec -i "$pod" -c loader -- \
                sh -c "$(cat packaging/on-node)" on-node "${id#*://}" "$@"
}

wait_for_nodes() { # FAILURE NODE...
        local failure=$1 pid
        for pid in $loading; do
                shift
                wait "$pid" || die "$failure node $1 ($(sed '/^command terminated/d' "$work/log-$1" | one_line));" \
                        "fix that and run $COMMAND again, or $USE_REGISTRY"
        done
        loading=
}

for_each_node() { # FAILURE FUNCTION: calls the function with the name and the architecture of each node
        local name arch batch=()
        start_loaders
        while read -r name _ arch _; do
                "$2" "$name" "$arch" </dev/null 2>"$work/log-$name" &
                loading+=" $!"
                batch+=("$name")
                [ ${#batch[@]} -ge $NODES_AT_ONCE ] || continue
                wait_for_nodes "$1" "${batch[@]}"
                batch=()
        done <"$work/ready"
        wait_for_nodes "$1" ${batch[@]+"${batch[@]}"}
        stop_loaders
}

check_node() { # NODE
        on_node "$1" check
}

check_nodes() {
        [[ $LOADER_IMAGE =~ ^[A-Za-z0-9][A-Za-z0-9._/:@-]*$ ]] || die "LOADER_IMAGE=$LOADER_IMAGE is not the name of an image"
        echo "Checking that containerd can be reached on each node."
        for_each_node "cannot load images into" check_node
}

# $kept_tags are the tags that stay pinned. If it is empty, all do.
load_node() { # NODE ARCH
        local program image images=() result="already has the images"
        for program in $PROGRAMS; do
                image=$NODE_REPOSITORY/$program:$tag
                images+=("$image")
                if on_node "$1" has "$image" 2>/dev/null; then continue; fi
                on_node "$1" import <"$work/$program-$2.tar"
                result="has the images now"
        done
        on_node "$1" pin "${images[@]}"
        [ -z "${kept_tags:-}" ] || on_node "$1" unpin $NODE_REPOSITORY $kept_tags
        echo "  $1 $result."
}

load_images() {
        echo "Loading $NODE_REPOSITORY/{controller,speaker}:$tag into each node."
        for_each_node "no Pod was replaced, because the images could not be loaded into" load_node
}

remove_labels() { # TAG...: removes the labels of all other tags from the nodes
        local label labels=()
        kube get nodes -o go-template='{{range .items}}{{range $key, $_ := .metadata.labels}}{{$key}}
{{end}}{{end}}' >"$work/labels" 2>"$log" || die "cannot list the nodes: $(last_error)"
        for label in $(sort -u "$work/labels" | awk -F/ -v own=$IMAGE_LABEL -v kept=" $* " '$1 == own && !index(kept, " " $2 " ")'); do
                labels+=("$label-")
        done
        [ ${#labels[@]} -gt 0 ] || return 0
        kube label nodes --all "${labels[@]}" >/dev/null 2>"$log" || die "cannot remove a label from the nodes: $(last_error)"
}

label_nodes() {
        # shellcheck disable=SC2046 # a list
        kube label --overwrite nodes $(awk '{ print $1 }' "$work/ready") $IMAGE_LABEL/{"$tag",any}=loaded >/dev/null 2>"$log" ||
                die "no Pod was replaced, because the nodes could not be labeled ($(last_error)); allow that, or $USE_REGISTRY"
        [ -z "${kept_tags:-}" ] || remove_labels any $kept_tags
}

# ---- testing that the nodes can use an image ----

# The kubelet provides the image and then fails to start the container, so nothing of the image runs.
test_pods() { # NODES POLICY POD_FIELDS IMAGE...
        local nodes=$1 policy=$2 fields=$3 node image n
        shift 3
        for node in $nodes; do
                begin_pod "$node" image-test
                printf '%s\n  containers:\n' "$fields"
                n=0
                for image; do
                        echo "    - {name: image-$((n += 1)), image: \"$image\", imagePullPolicy: $policy, command: [/does-not-exist]}"
                done
        done
}

# Writes "NODE STATE IMAGE MESSAGE" to $work/missing for each image that a node does not have yet.
read_missing_images() {
        kube get pods -l $LOADER_LABEL -o go-template='{{range $pod := .items}}{{range .status.containerStatuses}}
                {{- if .state.waiting}}{{$pod.spec.nodeName}} {{.state.waiting.reason}} {{.image}} {{or .state.waiting.message ""}}
{{end}}{{else}}{{.spec.nodeName}} {{.status.phase}} - {{or .status.message ""}}
{{end}}{{end}}' 2>"$log" | awk '$2 !~ /^(Create|Run)ContainerError$/' >"$work/missing" ||
                die "cannot list the Pods that test the images: $(last_error)"
}

describe_unusable_image() { # NODE
        echo "node $1 cannot use the loaded images (ErrImageNeverPull). Either it has just joined or has lost them: run $COMMAND again." \
                "Or its kubelet has imagePullCredentialsVerificationPolicy: AlwaysVerify: change that, or $USE_REGISTRY"
}

test_images() { # NODES POLICY POD_FIELDS IMAGE...: fails unless each node has these images, or can pull them
        local node state image message policies failing_since='' deadline=$((SECONDS + TIMEOUT)) unchanged="no Pod was replaced, because"
        echo "Checking that each node can use the images."
        create_pods "the Pods that test the images" "allow Pods with the host network in namespace $NAMESPACE" test_pods "$@"
        while read_missing_images && [ -s "$work/missing" ]; do
                if read -r node state image message < <(awk '$2 ~ /Image|Registry/' "$work/missing"); then
                        [ "$state" != ErrImageNeverPull ] || die "$unchanged $(describe_unusable_image "$node")"
                        failing_since=${failing_since:-$SECONDS}
                        [ $((SECONDS - failing_since)) -lt "$PULL_GRACE_S" ] ||
                                die "$unchanged node $node cannot pull $image. Every node must reach and trust the registry, and a" \
                                        "private one needs imagePullSecrets ($message)"
                fi
                read -r node state _ message <"$work/missing"
                [ "$state" != Failed ] && [ $SECONDS -lt $deadline ] ||
                        die "$unchanged node $node did not provide the images ($state $message); see: kubectl describe node $node"
                sleep 1
        done
        stop_loaders
}
