# SPDX-License-Identifier: Apache-2.0
"""Creates and changes the BGP objects of a lab. Keyword arguments are fields of the spec, and the value None omits or removes a field."""

import time
from typing import Any

from test.lab.lab import Lab, Pod
from test.lab.routers import NODE_ASN, Router

PLURALS = {"BGPPeer": "bgppeers", "BGPAdvertisement": "bgpadvertisements", "BFDProfile": "bfdprofiles", "Community": "communities"}
SECRET_TYPE = "kubernetes.io/basic-auth"
DELETION_DELAY_S = 3  # for a BGPPeer or BGPAdvertisement


def _api_version(kind: str) -> str:
    return "metallb.io/v1beta2" if kind == "BGPPeer" else "metallb.io/v1beta1"


def path(lab: Lab, kind: str, name: str = "") -> str:
    return f"/apis/{_api_version(kind)}/namespaces/{lab.namespace}/{PLURALS[kind]}/{name}".rstrip("/")


def create(lab: Lab, kind: str, name: str, annotations: dict[str, str] | None = None, **spec: Any) -> None:
    lab.api.create(path(lab, kind), {"apiVersion": _api_version(kind), "kind": kind, "metadata": {"name": name, "annotations": annotations},
                                     "spec": {field: value for field, value in spec.items() if value is not None}})


def patch(lab: Lab, kind: str, name: str, **spec: Any) -> None:
    lab.api.patch(path(lab, kind, name), {"spec": spec})


def delete(lab: Lab, kind: str, name: str) -> None:
    lab.api.delete(path(lab, kind, name))


def peer(lab: Lab, router: Router, name: str = "", **spec: Any) -> None:
    """Creates a BGPPeer for the router's AS, IPv4 address and port, with the router's name. Configure the router first."""
    defaults = {"myASN": NODE_ASN, "peerASN": None if "dynamicASN" in spec else router.asn,
                "peerAddress": None if "interface" in spec else router.ip, "peerPort": router.port}
    create(lab, "BGPPeer", name or router.name, **(defaults | spec))


def advertisement(lab: Lab, name: str = "all", **spec: Any) -> None:
    create(lab, "BGPAdvertisement", name, **spec)


def secret(lab: Lab, name: str, password: str) -> None:
    """Creates or changes a Secret for `passwordSecret`."""
    secrets = f"/api/v1/namespaces/{lab.namespace}/secrets"
    body = {"metadata": {"name": name}, "type": SECRET_TYPE, "stringData": {"password": password}}
    if lab.api.find(f"{secrets}/{name}"):
        lab.api.patch(f"{secrets}/{name}", body)
    else:
        lab.api.create(secrets, body)


def on_nodes(*names: str) -> list[dict[str, Any]]:
    """Returns a value for `nodeSelectors`."""
    return [{"matchLabels": {"kubernetes.io/hostname": name}} for name in names]


def dual_stack_service(lab: Lab, name: str, pods: list[Pod], **kw: Any) -> list[str]:
    """Creates a Service, and returns its IPv4 and its IPv6 address."""
    lab.service(name, pods, ipFamilyPolicy="RequireDualStack", **kw)
    lab.wait_address(name)
    return sorted(lab.addresses(name), key=lambda ip: ":" in ip)


def delete_all(lab: Lab) -> None:
    """Deletes the BGP objects and the Secrets with passwords, and waits until that has taken effect."""
    deleted = [*lab.api.delete(path(lab, kind))["items"] for kind in PLURALS]
    lab.api.delete(f"/api/v1/namespaces/{lab.namespace}/secrets?fieldSelector=type%3D{SECRET_TYPE}")
    if deleted:
        time.sleep(DELETION_DELAY_S + 0.2)
