# SPDX-License-Identifier: Apache-2.0
"""Tests that the plugin treats proxies, certificates and credential plugins as kubectl does. Each test runs twice: with the minimal
libcurl of the releases, and with the system's, which `make plugin` links on a user's machine."""

import base64
import contextlib
import json
import select
import shutil
import socket
import socketserver
import ssl
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from test.e2e.access import test_api_access
from test.e2e.access.test_api_access import NAME, Result, assert_both_work, assert_lists_the_pool, plugin, run, serve, write_kubeconfig
from test.lab import pki
from test.lab.lab import API_PORT, Lab, tool

LAB = {"nodes": 0}
PROGRAMS = REVIVE = False
pytestmark = pytest.mark.gate
DEAD_PROXY = "http://me:secret@127.0.0.1:1"
SOCKS5_GSSAPI = 1

pool = test_api_access.pool


@pytest.fixture(autouse=True, params=["minimal", "system"])
def libcurl(lab: Lab, request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    if request.param == "system":
        monkeypatch.setattr(lab, "build", lab.build / "system-libcurl")
        assert b"libcurl.so" in (lab.build / "kubectl-metallb").read_bytes()


def make_ca(lab: Lab, name: str) -> Path:
    """Returns the directory of a new CA, and of a server certificate that it has signed. Each CA needs its own name, because OpenSSL
    searches no directory for an issuer whose name it already knows."""
    directory = Path(tempfile.mkdtemp(dir=lab.dir))
    ca, ca_key = f"{directory}/ca.crt", f"{directory}/ca.key"
    request = ["openssl", "req", "-x509", *pki.KEY]
    lab.sandbox.run([*request, "-keyout", ca_key, "-out", ca, "-subj", f"/CN={name}"])
    lab.sandbox.run([*request, "-keyout", f"{directory}/server.key", "-out", f"{directory}/server.crt", "-subj", "/CN=proxy",
                     "-CA", ca, "-CAkey", ca_key, "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"])
    return directory


@pytest.fixture(scope="module")
def public(shared_lab: Lab) -> Path:
    """A CA that stands for a public one."""
    return make_ca(shared_lab, "public")


def error_of(r: Result) -> str:
    assert r.returncode == 1, r.stdout + r.stderr
    return r.stderr


# ---- proxies ----

def accept_socks5(client: socket.socket) -> bool:
    """Refuses a client that offers GSS-API. A real proxy may prefer that method, which kubectl never offers."""
    def field() -> bytes:
        return client.recv(client.recv(1)[0])
    _, methods = client.recv(1), field()
    if SOCKS5_GSSAPI in methods:
        return False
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


@contextlib.contextmanager
def proxy(lab: Lab, scheme: str, certificates: Path) -> Iterator[tuple[str, list[bool]]]:
    """Runs a proxy for the API server. Yields its URL, and a list that says for each client whether it sent the password."""
    logins: list[bool] = []

    def relay(client: socket.socket, _: Any) -> None:
        with contextlib.suppress(OSError), contextlib.ExitStack() as sockets:
            if scheme == "https":
                tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
                tls.load_cert_chain(certificates / "server.crt", certificates / "server.key")
                client = sockets.enter_context(tls.wrap_socket(client, server_side=True))
            with lab.sandbox.in_netns(lab.cp.name):
                server = sockets.enter_context(socket.create_connection(("127.0.0.1", API_PORT)))
            is_open = (accept_socks5 if scheme == "socks5" else accept_connect)(client)
            logins.append(is_open)
            while is_open:
                ready = select.select([client, server], [], [])[0][0]
                data = ready.recv(65536)
                (server if ready is client else client).sendall(data)
                is_open = bool(data)

    with serve(lab, socketserver.ThreadingTCPServer, 0, relay) as port:
        yield f"{scheme}://me:a%40b@127.0.0.1:{port}", logins


@pytest.mark.parametrize("scheme", ["http", "https", "socks5"])
@pytest.mark.parametrize("source", ["HTTPS_PROXY", "proxy-url"])
def test_proxy_resolves_the_server_name(lab: Lab, scheme: str, source: str) -> None:
    with proxy(lab, scheme, lab.ca.parent) as (url, _):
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


# ---- certificates ----

def system_trusts(lab: Lab, bundle: list[Path], directory: list[Path]) -> list[str]:
    """Returns an argv prefix that replaces the system's CAs, in a mount namespace of its own. The system has a bundle of CAs, and a
    directory with one file for each."""
    store = Path(tempfile.mkdtemp(dir=lab.dir))
    for n, ca in enumerate(directory):
        shutil.copy(ca, store / f"{n}.pem")
    lab.sandbox.run(["openssl", "rehash", str(store)])
    (store / "ca-certificates.crt").write_text("".join(ca.read_text() for ca in bundle))
    return ["unshare", "--mount", "sh", "-ec", f'mount --bind {store} /etc/ssl/certs; exec "$@"', "sh"]


def assert_both_refuse(lab: Lab, env: dict[str, str], prefix: list[str]) -> None:
    assert "unknown authority" in error_of(run(lab, [*prefix, tool("kubectl"), "get", "--raw=/version"], env))
    assert "certificate" in error_of(run(lab, [*prefix, *plugin(lab)], env))


@pytest.mark.parametrize("field", ["certificate-authority", "certificate-authority-data"])
def test_only_the_named_ca_is_trusted_for_the_server(lab: Lab, public: Path, field: str) -> None:
    other = public / "ca.crt"
    value = base64.b64encode(other.read_bytes()).decode() if field.endswith("-data") else str(other)
    env = {"KUBECONFIG": write_kubeconfig(lab, lab.dir / "config", {"certificate-authority": "", field: value})}
    assert_both_refuse(lab, env, system_trusts(lab, [lab.ca], [lab.ca]))


def test_only_the_named_ca_is_trusted_for_a_proxy(lab: Lab, public: Path) -> None:
    system, both = system_trusts(lab, [public / "ca.crt"], [public / "ca.crt"]), lab.dir / "both.crt"
    both.write_text(lab.ca.read_text() + (public / "ca.crt").read_text())
    with proxy(lab, "https", public) as (url, logins):
        cluster = {"server": f"https://{NAME}:{API_PORT}", "proxy-url": url}
        env = {"KUBECONFIG": write_kubeconfig(lab, lab.dir / "config", cluster)}
        assert_both_refuse(lab, env, system)
        assert not any(logins)
        write_kubeconfig(lab, lab.dir / "config", {**cluster, "certificate-authority": str(both)})
        assert_both_work(lab, env, system)


@pytest.mark.parametrize("place", ["bundle", "directory"])
def test_the_systems_cas_apply_if_none_is_named(lab: Lab, public: Path, place: str) -> None:
    """One CA has signed the server's certificate, and another the proxy's."""
    cas = [lab.ca, public / "ca.crt"]
    system = system_trusts(lab, cas, []) if place == "bundle" else system_trusts(lab, [make_ca(lab, "unused") / "ca.crt"], cas)
    with proxy(lab, "https", public) as (url, _):
        cluster = {"server": f"https://{NAME}:{API_PORT}", "proxy-url": url, "certificate-authority": ""}
        assert_both_work(lab, {"KUBECONFIG": write_kubeconfig(lab, lab.dir / "config", cluster)}, system)


def test_ssl_cert_dir_replaces_the_systems_directory(lab: Lab, public: Path) -> None:
    env = {"KUBECONFIG": write_kubeconfig(lab, lab.dir / "config", {"certificate-authority": ""})}
    system = system_trusts(lab, [public / "ca.crt"], [lab.ca])
    assert_both_refuse(lab, {**env, "SSL_CERT_DIR": str(public)}, system)
    assert_both_work(lab, {**env, "SSL_CERT_DIR": ""}, system)


def test_ssl_cert_file_applies_only_without_a_ca_in_the_kubeconfig(lab: Lab) -> None:
    env = {"KUBECONFIG": write_kubeconfig(lab, lab.dir / "config", {"certificate-authority": ""})}
    assert "certificate" in run(lab, plugin(lab), env).stderr
    assert_both_work(lab, {**env, "SSL_CERT_FILE": str(lab.ca)})
    lab.sandbox.run(["sh", "-ec", f"mkdir -p {lab.dir}/cas; cp {lab.ca} {lab.dir}/cas; openssl rehash {lab.dir}/cas"])
    assert_both_work(lab, {**env, "SSL_CERT_DIR": f"{lab.dir}/missing:{lab.dir}/cas"})
    lab.sandbox.run(["openssl", "req", "-x509", "-key", f"{lab.dir}/pki/sa.key", "-subj", "/CN=other", "-out", f"{lab.dir}/other.crt"])
    write_kubeconfig(lab, lab.dir / "config", {"certificate-authority": f"{lab.dir}/other.crt"})
    assert "certificate" in run(lab, plugin(lab), {**env, "SSL_CERT_FILE": str(lab.ca)}).stderr


# ---- credential plugins ----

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


LOGIN = """#!/bin/sh
case $KUBERNETES_EXEC_INFO in *'"server":"https://127.0.0.1:'*) ;; *) exit 3;; esac
echo run >>"$(dirname "$0")/logins"
echo '{"kind":"ExecCredential","apiVersion":"client.authentication.k8s.io/v1","status":{"token":"TOKEN"}}'
"""


def login(lab: Lab, token: str) -> None:
    path = lab.dir / "login"
    path.write_text(LOGIN.replace("TOKEN", token))
    path.chmod(0o700)
    (lab.dir / "logins").unlink(missing_ok=True)


def test_exec_credential_plugin_and_context_flag(lab: Lab) -> None:
    """Uses an exec credential plugin, as EKS, GKE and OIDC do, and a context other than the current one."""
    server = {"server": f"https://127.0.0.1:{API_PORT}", "certificate-authority": str(lab.ca)}
    command = {"apiVersion": "client.authentication.k8s.io/v1", "command": "./login", "provideClusterInfo": True,
               "interactiveMode": "Never"}
    kubeconfig = lab.dir / "kubeconfig-exec"
    kubeconfig.write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "nobody", "clusters": [{"name": "c", "cluster": server}],
        "users": [{"name": "nobody", "user": {"token": "nonsense"}}, {"name": "me", "user": {"exec": command}}],
        "contexts": [{"name": n, "context": {"cluster": "c", "user": n}} for n in ("nobody", "me")]}))
    env, me = {"KUBECONFIG": str(kubeconfig)}, [*plugin(lab), "--context", "me"]
    login(lab, lab.tokens["admin"])
    unauthorized = "kubectl metallb: the API server at https://127.0.0.1:6443 rejected the credentials: "
    assert error_of(run(lab, [*plugin(lab), "--kubeconfig", str(kubeconfig)], {})).startswith(unauthorized)
    assert_lists_the_pool(run(lab, me, env))
    assert (lab.dir / "logins").read_text() == "run\n"
    login(lab, "nonsense")
    assert error_of(run(lab, me, env)).startswith(unauthorized)
    (lab.dir / "login").unlink()
    text = error_of(run(lab, me, env))
    assert text.startswith("kubectl metallb: ") and "cannot be run: " in text and text.count("\n") == 1, text
