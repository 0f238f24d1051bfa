# SPDX-License-Identifier: Apache-2.0
"""Tests that the plugin and the controller reach the API server wherever kubectl does: inside a Pod, and by DNS name under the seccomp
profile. test/e2e/plugin/test_connection.py covers proxies, certificates and credential plugins."""

import contextlib
import json
import socket
import socketserver
import subprocess
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from test.e2e.access.test_rbac_audit import confine
from test.lab.lab import API_PORT, NAMESPACE, Lab, tool
from test.lab.programs import SA_DIR

LAB = {"nodes": 1}
PROGRAMS = REVIVE = False
POOL = "10.4.8.70-10.4.8.71"
NAME = "kubernetes.default.svc"  # is in the API server's certificate; only a test's own proxy or DNS server resolves it
type Result = subprocess.CompletedProcess[str]


@pytest.fixture(autouse=True)
def pool(lab: Lab) -> None:
    lab.pool("lan", POOL)


def write_kubeconfig(lab: Lab, path: Path, cluster: dict[str, Any], user: dict[str, Any] | None = None) -> str:
    cluster = {"server": f"https://{lab.cp.ip}:{API_PORT}", "certificate-authority": str(lab.ca), **cluster}
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "c", "clusters": [{"name": "c", "cluster": cluster}],
        "users": [{"name": "u", "user": user or {"token": lab.tokens["admin"]}}],
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}]}))
    return str(path)


def run(lab: Lab, argv: list[str], env: dict[str, str]) -> Result:
    return lab.sandbox.run(argv, netns=lab.cp.name, check=False, env=env)


def plugin(lab: Lab) -> list[str]:
    return [str(lab.build / "kubectl-metallb"), "pools"]


def assert_lists_the_pool(r: Result) -> None:
    assert r.returncode == 0 and POOL in r.stdout, r.stdout + r.stderr


def assert_both_work(lab: Lab, env: dict[str, str], prefix: list[str] | None = None) -> None:
    """Runs kubectl first, which shows that the test expects what kubectl does."""
    for argv in ([tool("kubectl"), "get", "ipaddresspools", "-n", NAMESPACE], plugin(lab)):
        assert_lists_the_pool(run(lab, [*(prefix or []), *argv], env))


@contextlib.contextmanager
def serve(lab: Lab, kind: type[socketserver.TCPServer], port: int, handle: Callable[[Any, Any], None]) -> Iterator[int]:
    """Runs a server on the control plane's loopback interface, and yields its port."""
    with lab.sandbox.in_netns(lab.cp.name):
        server = kind(("127.0.0.1", port), lambda request, peer, _: handle(request, peer))  # type: ignore[arg-type,return-value]
    with server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


# ---- inside a Pod ----

def in_pod(lab: Lab, namespace: str, token: str, host: str = "127.0.0.1") -> list[str]:
    """Returns an argv prefix that provides a Pod's service account, environment and resolv.conf, in a mount namespace of its own."""
    script = f"""d={SA_DIR}; mount -t tmpfs none $d
        printf %s {namespace} >$d/namespace; printf %s {token} >$d/token; cp {lab.ca} $d/ca.crt
        echo nameserver 127.0.0.1 >{lab.dir}/resolv.conf; mount --bind {lab.dir}/resolv.conf /etc/resolv.conf
        KUBERNETES_SERVICE_HOST={host} KUBERNETES_SERVICE_PORT={API_PORT} exec "$@" """
    return ["unshare", "--mount", "sh", "-ec", script, "sh"]


def test_plugin_in_a_pod_detects_the_install_namespace(lab: Lab) -> None:
    assert_both_work(lab, {}, in_pod(lab, "tools", lab.tokens["admin"]))


def test_controller_explain_uses_the_namespace_of_its_pod(lab: Lab) -> None:
    explain = [str(lab.build / "controller"), "explain", "pools"]
    assert_lists_the_pool(run(lab, [*in_pod(lab, NAMESPACE, lab.tokens["controller"]), *explain], {}))
    other = run(lab, [*in_pod(lab, "second-installation", lab.tokens["admin"]), *explain], {})
    assert other.returncode == 0 and POOL not in other.stdout, other.stdout + other.stderr


def test_plugin_in_a_pod_prefers_the_home_kubeconfig(lab: Lab) -> None:
    home = lab.dir / "pod-home"
    write_kubeconfig(lab, home / ".kube/config", {})
    assert_both_work(lab, {"HOME": str(home)}, in_pod(lab, "tools", "invalid"))
    r = run(lab, [*in_pod(lab, "tools", lab.tokens["admin"]), *plugin(lab), "--context=other"], {})
    assert r.returncode == 1 and '"other"' in r.stderr, r.stdout + r.stderr


def answer_dns(request: tuple[bytes, socket.socket], peer: Any) -> None:
    """Answers an A query with 127.0.0.1, and any other query with no records."""
    query, sock = request
    question = query[12:query.index(b"\0", 12) + 5]
    is_a = question[-4:-2] == b"\0\1"
    record = bytes.fromhex("c00c 0001 0001 00000000 0004 7f000001") if is_a else b""
    sock.sendto(query[:2] + bytes.fromhex(f"8180 0001 {is_a:04x} 0000 0000") + question + record, peer)


@pytest.mark.parametrize("profile", ["controller", "speaker"])
def test_seccomp_profile_allows_dns_lookups(lab: Lab, profile: str) -> None:
    """`controller explain` has the same API client as the controller and the speaker."""
    with serve(lab, socketserver.UDPServer, 53, answer_dns):
        assert_lists_the_pool(run(lab, [*in_pod(lab, NAMESPACE, lab.tokens["admin"], NAME), *confine(lab, profile),
                                        str(lab.build / "controller"), "explain", "pools"], {}))
