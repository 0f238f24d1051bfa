# SPDX-License-Identifier: Apache-2.0
"""Tests that the plugin and the controller reach the API server wherever kubectl does: inside a Pod, through proxies, with CAs from the
environment, with a credential plugin, and by DNS name under the seccomp profile."""
from __future__ import annotations

import base64
import contextlib
import json
import select
import socket
import socketserver
import ssl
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
DEAD_PROXY = "http://me:secret@127.0.0.1:1"
NAME = "kubernetes.default.svc"  # is in the API server's certificate; only a test's own proxy or DNS server resolves it
Result = subprocess.CompletedProcess[str]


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


# ---- proxies ----

def accept_socks5(client: socket.socket) -> bool:
    def field() -> bytes:
        return client.recv(client.recv(1)[0])
    client.recv(1), field()
    client.sendall(b"\5\2")  # username and password, RFC 1929
    login = client.recv(1), field(), field()
    client.sendall(b"\1\0")
    target = client.recv(4), field(), client.recv(2)
    client.sendall(b"\5\0\0\1" + bytes(6))
    return login[1:] == (b"me", b"a@b") and target[:2] == (b"\5\1\0\3", NAME.encode())


def accept_connect(client: socket.socket) -> bool:
    head = b""
    while not head.endswith(b"\r\n\r\n") and (byte := client.recv(1)):
        head += byte
    client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
    return head.startswith(f"CONNECT {NAME}:{API_PORT} ".encode()) and base64.b64encode(b"me:a@b") in head


@pytest.mark.parametrize("scheme", ["http", "https", "socks5"])
@pytest.mark.parametrize("source", ["HTTPS_PROXY", "proxy-url"])
def test_proxy_resolves_the_server_name(lab: Lab, scheme: str, source: str) -> None:
    def relay(client: socket.socket, _: Any) -> None:
        if scheme == "https":
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(lab.dir / "pki/server.crt", lab.dir / "pki/server.key")
            client = tls.wrap_socket(client, server_side=True)
        with lab.sandbox.in_netns(lab.cp.name):
            server = socket.create_connection(("127.0.0.1", API_PORT))
        with client, server, contextlib.suppress(OSError):
            is_open = (accept_socks5 if scheme == "socks5" else accept_connect)(client)
            while is_open:
                ready = select.select([client, server], [], [])[0][0]
                data = ready.recv(65536)
                (server if ready is client else client).sendall(data)
                is_open = bool(data)

    with serve(lab, socketserver.ThreadingTCPServer, 0, relay) as port:
        url = f"{scheme}://me:a%40b@127.0.0.1:{port}"
        cluster, env = ({source: url}, {"NO_PROXY": "*"}) if source == "proxy-url" else ({}, {source: url})
        path = write_kubeconfig(lab, lab.dir / "config", {"server": f"https://{NAME}:{API_PORT}", **cluster})
        assert_both_work(lab, {"KUBECONFIG": path, **env})


@pytest.mark.parametrize("cluster,env", [
    ({}, {"ALL_PROXY": DEAD_PROXY}),
    ({}, {"HTTPS_PROXY": DEAD_PROXY, "NO_PROXY": "{ip}:{port}"}),
    ({}, {"HTTPS_PROXY": DEAD_PROXY, "NO_PROXY": "{ip}", "no_proxy": "other"}),
    ({"tls-server-name": NAME}, {"HTTPS_PROXY": DEAD_PROXY, "NO_PROXY": "{ip}"})])
def test_proxy_is_bypassed(lab: Lab, cluster: dict[str, str], env: dict[str, str]) -> None:
    env = {name: value.format(ip=lab.cp.ip, port=API_PORT) for name, value in env.items()}
    assert_both_work(lab, {"KUBECONFIG": write_kubeconfig(lab, lab.dir / "config", cluster), **env})


def test_errors_name_the_proxy_without_its_password(lab: Lab) -> None:
    env = {"KUBECONFIG": write_kubeconfig(lab, lab.dir / "config", {})}
    with lab.sandbox.in_netns(lab.cp.name):
        silent = socket.create_server(("127.0.0.1", 0))
    with silent:
        for port, timeout in ((1, 15), (silent.getsockname()[1], 1), (silent.getsockname()[1], 15)):
            r = run(lab, [*plugin(lab), f"--timeout={timeout}"], {**env, "HTTPS_PROXY": f"me:secret@127.0.0.1:{port}"})
            assert r.stderr.endswith(f" (via proxy http://127.0.0.1:{port} from HTTPS_PROXY)\n"), r.stderr
            assert r.stderr.count("via proxy") == 1 and "secret" not in r.stderr, r.stderr
    r = run(lab, plugin(lab), {**env, "HTTPS_PROXY": "http://me:secret/@127.0.0.1:1"})
    assert "HTTPS_PROXY is not a valid proxy URL" in r.stderr and "secret" not in r.stderr, r.stderr


# ---- certificates and credential plugins ----

def test_ssl_cert_file_applies_only_without_a_ca_in_the_kubeconfig(lab: Lab) -> None:
    env = {"KUBECONFIG": write_kubeconfig(lab, lab.dir / "config", {"certificate-authority": ""})}
    assert "certificate" in run(lab, plugin(lab), env).stderr
    assert_both_work(lab, {**env, "SSL_CERT_FILE": str(lab.ca)})
    lab.sandbox.run(["sh", "-ec", f"mkdir {lab.dir}/cas; cp {lab.ca} {lab.dir}/cas; openssl rehash {lab.dir}/cas"])
    assert_both_work(lab, {**env, "SSL_CERT_DIR": f"{lab.dir}/missing:{lab.dir}/cas"})
    lab.sandbox.run(["openssl", "req", "-x509", "-key", f"{lab.dir}/pki/sa.key", "-subj", "/CN=other", "-out", f"{lab.dir}/other.crt"])
    write_kubeconfig(lab, lab.dir / "config", {"certificate-authority": f"{lab.dir}/other.crt"})
    assert "certificate" in run(lab, plugin(lab), {**env, "SSL_CERT_FILE": str(lab.ca)}).stderr


def credential_plugin(lab: Lab, cluster: dict[str, Any]) -> dict[str, str]:
    """Sets up a credential plugin that saves its input in the file exec-info. Returns the environment that selects it."""
    version, login = "client.authentication.k8s.io/v1", lab.dir / "login"
    response = json.dumps({"kind": "ExecCredential", "apiVersion": version, "status": {"token": lab.tokens["admin"]}})
    login.write_text(f"#!/bin/sh\nprintf %s \"$KUBERNETES_EXEC_INFO\" >{lab.dir}/exec-info\necho '{response}'\n")
    login.chmod(0o700)
    (lab.dir / "exec-info").unlink(missing_ok=True)
    return {"KUBECONFIG": write_kubeconfig(lab, lab.dir / "config", cluster, {"exec": {
        "apiVersion": version, "command": "./login", "provideClusterInfo": True, "interactiveMode": "Never"}})}


def test_credential_plugin_gets_the_cluster_extension(lab: Lab) -> None:
    config = {"audience": "lab", "scopes": ["a", 1]}
    assert_both_work(lab, credential_plugin(lab, {"extensions": [
        {"name": "other", "extension": {"a": "b"}}, {"name": "client.authentication.k8s.io/exec", "extension": config}]}))
    assert json.loads((lab.dir / "exec-info").read_text())["spec"]["cluster"].get("config") == config


def test_kuberc_forbids_a_credential_plugin(lab: Lab) -> None:
    kuberc = lab.dir / "kuberc"
    env = {**credential_plugin(lab, {}), "KUBERC": str(kuberc)}
    head = "apiVersion: kubectl.config.k8s.io/v1beta1\nkind: Preference\ncredentialPluginPolicy: "
    kuberc.write_text(head + "DenyAll")
    assert "credentialPluginPolicy forbids" in run(lab, plugin(lab), env).stderr
    assert not (lab.dir / "exec-info").exists()
    kuberc.write_text(head + f"Allowlist\ncredentialPluginAllowlist: [{{command: {lab.dir}/login}}]")
    assert_lists_the_pool(run(lab, plugin(lab), env))
