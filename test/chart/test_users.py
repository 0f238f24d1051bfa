# SPDX-License-Identifier: Apache-2.0
"""Installs the three example users' setups (users/) as Argo CD would: CRDs, other objects, then pools and Services, with webhooks enabled.
The programs run as the rendered workloads specify and under the rendered roles. Each test ends with a client reaching a Service.

There are no kubelets, so the tests read the log files instead of using `kubectl logs`."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import yaml

from test.chart.chart import CHART, CHART_TESTS, Objects, render, umbrella
from test.lab.lab import Lab, Pod
from test.lab.process import NotYet

LAN = "192.168.1"  # subnet of the homelab and umbrella users; the gitops user uses the lab's subnet


@contextmanager
def cluster(found: Objects, namespace: str) -> Iterator[Lab]:
    """Yields a lab with the release applied and the programs ready."""
    with Lab(2, manifests=None, namespace=namespace, prefix="metallb-",
             api_args=["--enable-aggregator-routing=true"]) as lab:
        lab.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})
        lab.kubectl("apply", "--server-side", "-f", "-", input=yaml.safe_dump_all(found.of("CustomResourceDefinition")))
        lab.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
        rest = [o for o in found if o["kind"] != "CustomResourceDefinition" and "metallb.io" not in o["apiVersion"]]
        lab.kubectl("apply", "--server-side", "-n", namespace, "-f", "-", input=yaml.safe_dump_all(rest))
        lab.webhook_endpoints()
        for n, host in enumerate((lab.client, *lab.nodes), 9):
            (host.run if host is lab.client else host.exec)("ip", "addr", "add", f"{LAN}.{n}/24", "dev", "eth0")
        lab.start_programs()
        own = [o for o in found if "metallb.io" in o["apiVersion"]]
        if own:
            lab.kubectl("apply", "-n", namespace, "-f", "-", input=yaml.safe_dump_all(own))
        yield lab


def serve(lab: Lab, service: str, pod: Pod) -> None:
    """Creates the EndpointSlice that the Service's selector would produce."""
    lab.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", {
        "addressType": "IPv4", "metadata": {"name": service, "labels": {"kubernetes.io/service-name": service}},
        "ports": [{"name": "", "port": pod.port, "protocol": "TCP"}],
        "endpoints": [{"addresses": [pod.ip], "nodeName": pod.node.name, "conditions": {"ready": True}}]})


def answered(lab: Lab, service: str, port: int) -> str:
    """Waits until a client reaches the Service by ARP and TCP, and returns the IP."""
    ip = lab.wait_address(service)
    lab.wait_for(f"{ip}:{port} answers", lambda: lab.client.tcp(ip, port) is not None or NotYet("no answer"), 20)
    assert lab.client.neighbour(ip) in {n.mac for n in lab.nodes}
    refused = [e for e in lab.audit.entries() if e.code == 403]
    assert not refused, f"requests were forbidden: {refused[:5]}"
    return ip


def rows(text: str) -> list[list[str]]:
    return [line.split() for line in text.strip().split("\n")][1:]


def application(files: Path, namespace: str) -> Objects:
    """Renders an Application as Argo CD does, with its name as the release name. Only the repository and version differ from the user's."""
    manifest = yaml.safe_load((files / "Application.yaml").read_text())
    return render(files / "values.yaml", release=manifest["metadata"]["name"], namespace=namespace,
                  chart=CHART.parent / manifest["spec"]["source"]["chart"])


def test_gitops_user() -> None:
    files = CHART_TESTS / "users/gitops"
    with cluster(application(files, "metallb"), "metallb") as lab:
        for name in ("IPAddressPool.yaml", "L2Advertisement.yaml"):
            lab.kubectl("apply", "-n", "metallb", "-f", str(files / name))
        web, postgres = lab.pod("web", 1, 8080), lab.pod("postgres", 2, 5432)
        lab.kubectl("apply", "-f", str(files / "services.yaml"))
        serve(lab, "web-service", web)
        serve(lab, "database", postgres)
        assert {answered(lab, "web-service", 80), answered(lab, "database", 5432)} == {"10.4.11.0", "10.4.11.1"}
        (pool,) = rows(lab.kubectl("get", "ipaddresspools", "-n", "metallb"))
        assert pool[:3] == ["primary", "true", "false"]
        assert len(rows(lab.kubectl("get", "pods", "-n", "metallb", "-l", "app.kubernetes.io/component=speaker"))) == 2
        assert "metallb-controller" in lab.kubectl("get", "-n", "metallb", "deployment/metallb-controller")
        assert lab.controller and lab.controller.lines(msg="IP address assigned by controller")


def test_homelab_user() -> None:
    files = CHART_TESTS / "users/homelab"
    with cluster(render(), "metallb-system") as lab:
        for name in ("ipaddresspool.yaml", "l2advertisement.yaml"):
            lab.kubectl("apply", "-f", str(files / name))
        app = lab.pod("app", 1, 5432)
        lab.kubectl("apply", "-f", str(files / "services.yaml"))
        for name in ("my-service", "my-service-at-205"):
            serve(lab, name, app)
        assert answered(lab, "my-service", 5432) == "192.168.1.200"
        assert answered(lab, "my-service-at-205", 5432) == "192.168.1.205"
        (row,) = rows(lab.kubectl("get", "svc", "my-service"))
        assert row[:2] == ["my-service", "LoadBalancer"] and row[3] == "192.168.1.200" and row[4].startswith("5432:3")
        assert len(rows(lab.kubectl("get", "pods", "-n", "metallb-system"))) == 3
        lab.wait_for("the events are there", lambda: all(
            text in lab.kubectl("describe", "svc", "my-service") for text in ("IPAllocated", "announcing from node")))
        assert "default" in lab.kubectl("get", "ipaddresspool", "-n", "metallb-system")
        assert "default" in lab.kubectl("get", "l2advertisement", "-n", "metallb-system")
        assert len(rows(lab.kubectl("get", "pods", "-n", "metallb-system", "-l", "component=speaker"))) == 2
        assert any("announcing" in p.log() and "192.168.1.200" in p.log() for p in lab.speakers.values())
        assert "192.168.1.200 " in lab.client.run("ip", "neigh").stdout


def test_umbrella_chart_user(tmp_path: Path) -> None:
    with cluster(render(chart=umbrella(tmp_path)), "metallb-system") as lab:
        jellyfin: dict[str, Any] = {"metallb.universe.tf/loadBalancerIPs": "192.168.1.231"}
        ingress = {"metallb.universe.tf/loadBalancerIPs": "192.168.1.241"}
        pod = lab.pod("ingress", 1, 8080)
        lab.service("ingress-internal", [pod], annotations=ingress)
        assert answered(lab, "ingress-internal", 80) == "192.168.1.241"
        lab.service("jellyfin", [pod], annotations=jellyfin)

        def why() -> bool | NotYet:
            output = lab.kubectl("describe", "svc", "jellyfin")
            return all(w in output for w in ("AllocationFailed", "192.168.1.231", "default")) or NotYet(output)

        lab.wait_for("an event gives the reason and names the nearest pool", why)
        assert lab.addresses("jellyfin") == []
