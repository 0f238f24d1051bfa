# SPDX-License-Identifier: Apache-2.0
"""Upstream MetalLB's RBAC roles, for testing installations in which only the images were swapped."""

from typing import Any

from test.lab.lab import NAMESPACE, Lab

READ = ["get", "list", "watch"]
ALL = ["create", "delete", *READ, "patch", "update"]


def rule(group: str, resources: list[str], verbs: list[str], *names: str) -> dict[str, Any]:
    found: dict[str, Any] = {"apiGroups": [group], "resources": resources, "verbs": verbs}
    return {**found, "resourceNames": list(names)} if names else found


# The layer 2 permissions in the plain manifests of MetalLB 0.16.
CONTROLLER = [
    rule("", ["services", "namespaces"], READ), rule("", ["nodes"], ["list"]),
    rule("", ["services/status"], ["update"]), rule("", ["events"], ["create", "patch"]),
    rule("metallb.io", ["configurationstates"], ALL),
    rule("metallb.io", ["configurationstates/status"], ["get", "patch", "update"])]
SPEAKER = [
    rule("", ["services", "endpoints", "nodes", "namespaces"], READ),
    rule("discovery.k8s.io", ["endpointslices"], READ), rule("", ["events"], ["create", "patch"]),
    rule("metallb.io", ["servicel2statuses", "servicel2statuses/status", "configurationstates",
                        "configurationstates/status"], ["*"])]
CONTROLLER_NS = [
    rule("", ["secrets"], ALL), rule("", ["secrets"], ["list"], "memberlist"),
    rule("apps", ["deployments"], ["get"], "controller"), rule("metallb.io", ["bgppeers"], ["get", "list"]),
    rule("metallb.io", ["bfdprofiles", "ipaddresspools", "bgpadvertisements", "l2advertisements", "communities"], READ),
    rule("metallb.io", ["ipaddresspools/status"], ["update"])]
POD_LISTER = [
    rule("", ["pods"], ["list", "get"]), rule("", ["secrets", "configmaps"], READ),
    rule("metallb.io", ["bfdprofiles", "bgppeers", "l2advertisements", "bgpadvertisements", "ipaddresspools",
                        "communities"], READ),
    rule("metallb.io", ["servicebgpstatuses", "servicebgpstatuses/status"], ["*"])]


def install_upstream_roles(lab: Lab) -> None:
    """Replaces the installed roles with upstream MetalLB's."""
    rbac = "/apis/rbac.authorization.k8s.io/v1"
    for kind in ("clusterroles", "clusterrolebindings", f"namespaces/{NAMESPACE}/roles",
                 f"namespaces/{NAMESPACE}/rolebindings"):
        for o in lab.api.items(f"{rbac}/{kind}", labels="app=metallb"):
            lab.api.delete(f"{rbac}/{kind}/{o['metadata']['name']}")

    def bind(kind: str, where: str, name: str, rules: list[dict[str, Any]], *accounts: str) -> None:
        lab.api.create(f"{rbac}/{where}{kind.lower()}s", {"metadata": {"name": name}, "rules": rules})
        lab.api.create(f"{rbac}/{where}{kind.lower()}bindings", {
            "metadata": {"name": name},
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": kind, "name": name},
            "subjects": [{"kind": "ServiceAccount", "name": a, "namespace": NAMESPACE} for a in accounts]})

    bind("ClusterRole", "", "metallb-system:controller", CONTROLLER, "controller")
    bind("ClusterRole", "", "metallb-system:speaker", SPEAKER, "speaker")
    bind("Role", f"namespaces/{NAMESPACE}/", "controller", CONTROLLER_NS, "controller")
    bind("Role", f"namespaces/{NAMESPACE}/", "pod-lister", POD_LISTER, "controller", "speaker")
