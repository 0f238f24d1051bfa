# SPDX-License-Identifier: Apache-2.0
"""Tests with real third-party programs: ExternalDNS, which publishes the allocated IPs, and HAProxy on a LAN host, which uses a Service IP
as a health-checked backend."""

import json
import threading
import time
from typing import Any

from test.lab.lab import API_PORT, Lab, Node, tool
from test.lab.pki import write_kubeconfig
from test.lab.process import NotYet, Process

ZONE, HOSTNAME = "lab.example", "external-dns.kubernetes.io/hostname"
DNS_ANNOTATIONS = {HOSTNAME: f"web.{ZONE}", "external-dns.kubernetes.io/ttl": "60", "external-dns.kubernetes.io/access": "public"}
SERVICE = "/api/v1/namespaces/default/services/web"


# ---- ExternalDNS ----


def external_dns(lab: Lab) -> Process:
    """Starts ExternalDNS with the permissions of its own chart and an in-memory zone."""
    rbac: dict[str, Any] = {"apiVersion": "rbac.authorization.k8s.io/v1"}
    lab.apply([
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "external-dns", "namespace": "default"}},
        {**rbac, "kind": "ClusterRole", "metadata": {"name": "external-dns"}, "rules": [
            {"apiGroups": [""], "resources": ["services", "endpoints", "pods", "nodes"], "verbs": ["get", "list", "watch"]},
            {"apiGroups": ["discovery.k8s.io"], "resources": ["endpointslices"], "verbs": ["get", "list", "watch"]}]},
        {**rbac, "kind": "ClusterRoleBinding", "metadata": {"name": "external-dns"},
         "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "external-dns"},
         "subjects": [{"kind": "ServiceAccount", "name": "external-dns", "namespace": "default"}]}])
    token = lab.kubectl("create", "token", "external-dns").strip()
    write_kubeconfig(lab.dir / "external-dns.kubeconfig", f"https://127.0.0.1:{API_PORT}", lab.ca, token)
    dns = lab.process("externaldns", [tool("externaldns"), str(lab.dir / "external-dns.kubeconfig"), ZONE, "lab"],
                      netns=lab.cp.name)
    dns.start()
    return dns


def wait_record(lab: Lab, dns: Process, kind: str, targets: list[str] | None) -> None:
    def record_matches() -> bool | NotYet:
        assert dns.alive, dns.tail(20)
        zones = [json.loads(line) for line in dns.log().split("\n") if line.startswith("{")]
        last: dict[str, list[str]] = zones[-1] if zones else {}
        return last.get(f"web.{ZONE} {kind}") == targets or NotYet(last or dns.tail(5))

    lab.wait_for(f"the record {kind} is {targets}", record_matches, 30)


def test_external_dns_publishes_allocated_ips(lab: Lab) -> None:
    lab.pool("pool", "10.4.11.0/28", "fd00:10:4:0:cafe::/124")
    lab.advertisement("ad")
    dns = external_dns(lab)
    try:
        lab.service("web", lab.web, annotations=DNS_ANNOTATIONS, ipFamilyPolicy="PreferDualStack", ipFamilies=["IPv4", "IPv6"])
        lab.wait_address("web")
        four, six = sorted(lab.addresses("web"), key=len)
        wait_record(lab, dns, "A", [four])
        wait_record(lab, dns, "AAAA", [six])
        wanted = "10.4.11.9,fd00:10:4:0:cafe::9"
        lab.api.patch(SERVICE, {"metadata": {"annotations": {"metallb.io/loadBalancerIPs": wanted}}})
        wait_record(lab, dns, "A", ["10.4.11.9"])
        wait_record(lab, dns, "AAAA", ["fd00:10:4:0:cafe::9"])
        service = lab.api.get(SERVICE)
        annotations = service["metadata"]["annotations"]
        assert {k: v for k, v in annotations.items() if not k.startswith("metallb.io/")} == DNS_ANNOTATIONS
        assert annotations["metallb.io/ip-allocated-from-pool"] == "pool"
        managed_fields = [json.dumps(f["fieldsV1"]) for f in service["metadata"]["managedFields"] if f["manager"] == "controller"]
        assert managed_fields and not any("external-dns" in fields
                                          for fields in managed_fields), "the controller must not manage ExternalDNS's annotations"
        # Removing and restoring the hostname annotation must not change the IPs.
        lab.api.patch(SERVICE, {"metadata": {"annotations": {HOSTNAME: None}}})
        wait_record(lab, dns, "A", None)
        lab.api.patch(SERVICE, {"metadata": {"annotations": {HOSTNAME: f"web.{ZONE}"}}})
        wait_record(lab, dns, "A", ["10.4.11.9"])
        assert lab.addresses("web") == ["10.4.11.9", "fd00:10:4:0:cafe::9"]
        # Deleting the Service deletes the records.
        lab.delete_service("web")
        wait_record(lab, dns, "A", None)
        wait_record(lab, dns, "AAAA", None)
    finally:
        dns.kill()


# ---- HAProxy ----

CONFIG = """
global
    stats socket {dir}/haproxy.sock
defaults
    mode http
    timeout connect 500ms
    timeout client 30s
    timeout server 2s
    timeout check 500ms
    retries 30
    retry-on all-retryable-errors
frontend front
    bind 127.0.0.1:8000
    default_backend metallb
backend metallb
    option httpchk GET /
    server vip {ip}:80 check inter 250ms fall 40 rise 1
"""


class ProxyClient:
    """Sends requests through HAProxy, one at a time, until stop()."""

    def __init__(self, lab: Lab) -> None:
        self._lab, self._ending = lab, threading.Event()
        self.rows: list[tuple[str, float]] = []  # status and seconds
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _run(self) -> None:
        while not self._ending.wait(0.02):
            started = time.monotonic()
            status = self._lab.client.run("curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "--max-time", "30",
                                          "http://127.0.0.1:8000/", check=False, timeout=40).stdout
            self.rows.append((status, time.monotonic() - started))

    def stop(self) -> None:
        self._ending.set()
        self._thread.join()


def ip_announced_without_local_pod(lab: Lab) -> tuple[str, Node]:
    """Returns the IP of a Service whose only Pod is on node1 and that another node announces, and that node."""
    for n in range(16):
        lab.service(f"web{n}", lab.web[:1])
        ip = lab.wait_address(f"web{n}")
        owner = lab.node_of_mac(lab.client.wait_owner(ip))
        if owner.name != "node1":
            return ip, owner
    raise AssertionError("sixteen addresses, and node1 has them all")


def test_haproxy_loses_no_request_during_a_failover(lab: Lab, pool: str) -> None:
    ip, owner = ip_announced_without_local_pod(lab)
    config = lab.dir / "haproxy.cfg"
    config.write_text(CONFIG.format(dir=lab.dir, ip=ip))
    proxy = lab.process("haproxy", [tool("haproxy"), "-db", "-f", str(config)], netns=lab.client.host.name)
    proxy.start()
    user = None
    try:
        lab.wait_for("the proxy serves", lambda: "web1" in lab.client.run(
            "curl", "-s", "--max-time", "2", "http://127.0.0.1:8000/", check=False).stdout or NotYet(proxy.tail(5)))
        user = ProxyClient(lab)
        lab.wait_for("some requests are done", lambda: len(user.rows) > 10)
        owner.power_off()
        lab.wait_for("another node answers", lambda: lab.client.who_has(ip) not in ([], [owner.mac]), 20)
        after = len(user.rows)
        lab.wait_for("requests go on", lambda: len(user.rows) > after + 20 or NotYet(user.rows[-3:]), 30)
        user.stop()
        assert {status for status, _ in user.rows} == {"200"}, "no request was lost"
        assert max(seconds for _, seconds in user.rows) < 10
        assert "is DOWN" not in proxy.log(), "HAProxy's health check must not mark the backend down"
    finally:
        if user:
            user.stop()
        proxy.kill()
        owner.power_on()
        lab.wait_for("the speaker is ready", lambda: lab.program_ready(lab.speakers[owner.name]))
