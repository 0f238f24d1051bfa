#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# The method for the plain manifests. Users patch those, so a kustomization carries their settings over to the manifest of metallb-c.
WORKLOADS='DaemonSet|Deployment'
# The flags that the manifest of metallb-c sets itself, or that name something that it lacks.
REPLACED_FLAGS='port|host|metrics-plain-http|health-probe-port|cert-service-name|webhook-secret'

in_namespace() { # FILE
        sed -E "s/^( *(namespace|name): )metallb-system\$/\\1$NAMESPACE/" "$1"
}

# ---- the kustomization ----

print_operation() { # PATH JSON: nothing for an empty value
        [ -z "$2" ] || printf '      - {"op": "add", "path": "%s", "value": %s}\n' "$1" "$2"
}

print_arguments() { # WORKLOAD CONTAINER
        printf '["--port=9120", "--metrics-plain-http=false"'
        kube get "$1" -o go-template='{{range .spec.template.spec.containers}}{{if eq .name "'"$2"'"}}{{range .args}}{{printf "%q" .}}
{{end}}{{end}}{{end}}' | awk -v replaced="^\"--?($REPLACED_FLAGS)" '
                is_value { is_value = 0; next }
                $0 ~ replaced "=" || $0 == "\"--metrics-plain-http\"" { next }
                $0 ~ replaced "\"$" { is_value = 1; next }
                { printf ", %s", $0 }' || exit
        printf ']'
}

print_workload_patch() { # KIND NAME
        local field value path=/spec/template/spec/containers/0 selected=".spec.template.spec.containers[?(@.name==\"$2\")]"
        printf '  - target: {kind: %s, name: %s}\n    patch: |\n' "$1" "$2"
        for field in nodeSelector tolerations affinity priorityClassName runtimeClassName imagePullSecrets topologySpreadConstraints; do
                value=$(kube get "$1/$2" -o "jsonpath={.spec.template.spec.$field}")
                [[ -z $value || $value == [[\{]* ]] || value="\"$value\""
                print_operation "/spec/template/spec/$field" "$value"
        done
        value=$(kube get "$1/$2" -o "jsonpath={$selected.resources}")
        print_operation $path/resources "$value"
        value=$(print_arguments "$1/$2" "$2")
        print_operation $path/args "$value"
        print_operation $path/imagePullPolicy "\"$pull_policy\""
        value=$(kube get "$1/$2" -o "jsonpath={$selected.env}")
        print_operation $path/env "${value:-[]}"
        [[ $value == *METALLB_POD_NAME* ]] ||
                print_operation $path/env/- '{"name": "METALLB_POD_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}'
        [[ $value == *METALLB_BGP_TYPE* ]] || print_operation $path/env/- '{"name": "METALLB_BGP_TYPE", "value": "native"}'
}

print_kustomization() { # STRATEGY
        local excluded
        printf '%s\n' 'apiVersion: kustomize.config.k8s.io/v1beta1' 'kind: Kustomization' 'resources: [metallb.yaml]'
        kustomize_images
        echo 'patches:'
        print_workload_patch Deployment controller
        [ -n "$REGISTRY" ] || print_operation "/spec/template/spec/nodeSelector/$IMAGE_LABEL~1any" '"loaded"'
        print_workload_patch DaemonSet speaker
        print_operation /spec/updateStrategy "$1"
        excluded=$(kube get configmap metallb-excludel2 --ignore-not-found -o 'jsonpath={.data}')
        [ -z "$excluded" ] || printf '  - target: {kind: ConfigMap, name: metallb-excludel2}\n    patch: |\n'
        print_operation /data "$excluded"
}

write_kustomization() { # STRATEGY
        mkdir -p "$BACKUP/metallb-c"
        in_namespace manifests/metallb.yaml >"$BACKUP/metallb-c/metallb.yaml"
        print_kustomization "$1" >"$BACKUP/metallb-c/kustomization.yaml"
}

# ---- applying ----

# The workloads are replaced, because `apply` removes only the containers and volumes that an earlier `apply` has added.
# The user's kuberc can turn on server-side apply, which refuses to change the fields that MetalLB's installation has set. kubectl rejects
# --force-conflicts without it, so that option is turned off too.
apply_manifest() { # FILE
        local own="$daemonset|$deployment"
        {
                filter_objects is_whole=1 "except_workloads=$own" <"$1" | kube apply --server-side=false --force-conflicts=false -f - &&
                        filter_objects is_whole=1 only="$WORKLOADS" "named=$own" <"$1" | kube replace --save-config -f -
        } >/dev/null 2>"$log" || die "kubectl failed: $(last_error)"
}

apply_kustomization() { # STRATEGY
        write_kustomization "$1"
        kubectl kustomize "$BACKUP/metallb-c" >"$work/rendered" 2>"$log" || die "kubectl kustomize failed: $(last_error)"
        apply_manifest "$work/rendered"
}

# ---- forward ----

manifests_check_forward() {
        [ -z "${HELM_ARGS:-}" ] || refuse "HELM_ARGS has no effect on the plain manifests; remove it"
        [ "$deployment" = controller ] || refuse "namespace $NAMESPACE has no Deployment controller; see docs/migrate.md, By hand"
}

manifests_pull_fields() {
        print_pull_fields ""
}

manifests_print_metallb() {
        in_namespace manifests/metallb.yaml | filter_objects except=Namespace | kube get -f - --ignore-not-found -o yaml | filter_objects
        with_leftovers get -o yaml | filter_objects
}

manifests_begin_forward() {
        echo "Applying the manifest with your settings and the update strategy OnDelete."
        in_namespace manifests/migration/rbac.yaml | kube apply -f - >/dev/null
        apply_kustomization '{"type": "OnDelete"}'
}

manifests_end_forward() {
        echo "Restoring the update strategy, and removing MetalLB's permissions."
        apply_kustomization "$(recall strategy)"
        in_namespace manifests/migration/rbac.yaml | kube delete --ignore-not-found -f - >/dev/null 2>"$log" ||
                die "cannot delete MetalLB's permissions: $(last_error)"
        last_words="Replace your copy of MetalLB's manifest with the kustomization in $BACKUP/metallb-c, which has been applied."
}

# ---- back ----

manifests_check_back() { # writes $work/metallb.yaml
        read_key $SAVED manifest >"$work/metallb.yaml"
        [ -s "$work/metallb.yaml" ] || refuse "ConfigMap $SAVED of make migrate is missing; see docs/migrate.md, By hand"
}

manifests_begin_back() {
        test_images_of "$work/metallb.yaml"
        begin_migration
        echo "Restoring MetalLB's objects, with the update strategy OnDelete."
        filter_objects "on_delete=$daemonset" <"$work/metallb.yaml" >"$work/rendered"
        apply_manifest "$work/rendered"
}

manifests_end_back() {
        echo "Restoring the update strategy."
        apply_manifest "$work/metallb.yaml"
        in_namespace manifests/migration/rbac.yaml | kube delete --ignore-not-found -f - >/dev/null 2>"$log" ||
                die "cannot delete the roles of the migration: $(last_error)"
}
