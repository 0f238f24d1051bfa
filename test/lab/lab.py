# SPDX-License-Identifier: Apache-2.0
"""The Lab class, through which the tests and the demo create and control a cluster.

A lab is isolated from the host and leaves nothing behind (see sandbox.py). Every wait has a condition and a deadline, and a failed wait
shows the log tails."""

import functools
import ipaddress
import itertools
import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from test.lab import audit, network, pki, root, vxlan
from test.lab.api import METALLB, Api
from test.lab.client import Client
from test.lab.faultproxy import FaultProxy
from test.lab.process import NotYet, Process, wait_until
from test.lab.programs import Program
from test.lab.sandbox import ROOT, Sandbox

API_PORT = 6443
NAMESPACE = "metallb-system"


@functools.cache
def tools_dir() -> Path:
    """Returns the directory of the tools that test/deps built."""
    out = subprocess.run([ROOT / "test/deps", "--dir"], capture_output=True, text=True, check=True)
    return Path(out.stdout.strip())


def tool(name: str, kubernetes: str = "") -> str:
    """Returns the path of a tool. `kubernetes` prefers the "oldest" or the "newest" supported version."""
    cache = tools_dir()
    found = next((str(p) for p in (cache / kubernetes / name, cache / name) if p.exists()), shutil.which(name))
    if not found:
        raise RuntimeError(f"{name} is missing: run `make deps`")
    return found


class Node:
    def __init__(self, lab: Lab, host: network.Host) -> None:
        self.lab, self.host, self.name = lab, host, host.name
        self.ip, self.ip6, self.mac = host.ip, host.ip6, host.mac
        self.kube_proxy: Process | None = None
        self.pods = 0

    def exec(self, *argv: str, check: bool = True, timeout: float = 30) -> str:
        return self.lab.sandbox.run(list(argv), netns=self.name, check=check, timeout=timeout).stdout

    def unplug(self) -> None:
        """Takes the node's switch port down, which looks like a power loss to other hosts on the LAN. The management LAN stays up."""
        self.lab.switch("ip", "link", "set", self.name, "down")

    def plug(self) -> None:
        self.lab.switch("ip", "link", "set", self.name, "up")

    def power_off(self) -> None:
        """Simulates a power loss: takes all links down at once, kills the speaker and flushes conntrack."""
        speaker = self.lab.speakers[self.name]
        if speaker.alive:
            speaker.pause()  # Otherwise it sees the first link go down and hands over through the second.
        self._links("down")
        speaker.kill()
        self.exec("conntrack", "-F")

    def power_on(self, **kw: Any) -> None:
        self._links("up")
        self.lab.speakers[self.name].start(**kw)

    def _links(self, state: str) -> None:
        ports = [self.name] + [f"{self.name}-m"] * self.lab.mgmt
        self.lab.sandbox.run(["ip", "-n", network.SWITCH, "-batch", "-"],
                             input="".join(f"link set {port} {state}\n" for port in ports))

    def remove_link(self, device: str = "eth0") -> None:
        """Deletes the interface, as if the NIC were removed."""
        self.exec("ip", "link", "delete", device)

    def add_link(self, device: str = "eth0") -> None:
        """Creates an interface with this name and the node's usual MAC address."""
        commands = network.lan_link(self.host, self.lab.hosts, device)
        self.lab.sandbox.run(["sh", "-s"], input="set -e\n" + "\n".join(commands) + "\n")

    def path(self) -> str:
        return f"/api/v1/nodes/{self.name}"


def range_contains(ip: str, addresses: str) -> bool:
    """Returns True if a pool entry (range or CIDR) contains the IP. An invalid entry contains nothing."""
    try:
        a, (first, _, last) = ipaddress.ip_address(ip), addresses.partition("-")
        if not last:
            return a in ipaddress.ip_network(first.strip(), strict=False)
        low, high = (ipaddress.ip_address(x.strip()) for x in (first, last))
    except ValueError:
        return False
    return low.version == high.version == a.version and low <= a <= high


class Pod:
    def __init__(self, name: str, node: Node, port: int, process: Process, ip: str, ip6: str) -> None:
        self.name, self.node, self.port, self.process, self.ip, self.ip6 = name, node, port, process, ip, ip6


class Lab:
    """A control plane and nodes with kube-proxy. Use as `with Lab() as lab:`; start_programs() starts the programs under test.

    mgmt               gives every node a second link, to the API server
    gossip_on_mgmt     implies mgmt and also moves node traffic, including gossip, to that link, leaving the first to the Services
    cp_proxy           runs kube-proxy next to the API server, which webhooks need
    proxy_mode         the mode of kube-proxy: "nftables" or "iptables"
    pod_network        "routed": the Pods' IPs are on their node's loopback interface; "vxlan": see vxlan.py
    kubernetes         "oldest" or "newest": the version of the API server and kube-proxy (see `test/deps --versions`)
    webhooks           keeps the ValidatingWebhookConfiguration, which is otherwise removed because nothing would serve it
    api_args           extra kube-apiserver arguments
    build              directory of the programs (default: $LAB_BUILD or build/)
    namespace, prefix  the namespace and name prefix under which a chart will install the programs
    """

    extra_users: dict[str, tuple[str, list[str]]] = {}  # static API users: token name -> (user, groups)

    def __init__(self, nodes: int = 3, *, mgmt: bool = False, gossip_on_mgmt: bool = False, cp_proxy: bool = False,
                 webhooks: bool = False, api_args: list[str] | None = None, build: Path | str | None = None,
                 manifests: Path | None = ROOT / "manifests/metallb.yaml", namespace: str = NAMESPACE,
                 prefix: str = "", proxy_mode: str = "nftables", kubernetes: str = "", pod_network: str = "routed") -> None:
        self.pod_network = pod_network
        self.namespace, self.prefix, self.proxy_mode, self.kubernetes = namespace, prefix, proxy_mode, kubernetes
        self.mgmt, self.gossip_on_mgmt, self.cp_proxy = mgmt or gossip_on_mgmt, gossip_on_mgmt, cp_proxy
        self.api_args, self.manifests = api_args or [], manifests
        self.webhooks = webhooks
        self.build = Path(build or os.environ.get("LAB_BUILD") or ROOT / "build")
        self.seconds: dict[str, float] = {}  # duration of each startup phase
        self.processes: list[Process] = []
        self.pods: list[Pod] = []
        self.controller: Program | None = None
        self.speakers: dict[str, Program] = {}
        self.faults: FaultProxy | None = None
        self.web: list[Pod] = []  # for tests: one pod on each node
        self.blocks = itertools.count()  # for tests: counts the address blocks used
        self.after_test: list[Callable[[], Any]] = []  # for tests: run once by the cleanup, when the API server is up
        self.router_numbers = itertools.count(1)
        self.sandbox = Sandbox()
        try:
            self.dir, self.run_id = self.sandbox.dir, self.sandbox.run_id
            self.cp = network.CONTROL_PLANE
            self.nodes = [Node(self, host) for host in network.nodes(nodes)]
            self.client = Client(self.sandbox)
            self._start()
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> Lab:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.sandbox.close()

    def keep(self) -> str:
        """Lets the lab outlive this process. Returns instructions for using and ending the lab."""
        otherwise = "U='-U --preserve-credentials'" if root.is_only_user() else 'exec sudo "$0" "$@"'
        as_root = f"PATH={self.sandbox.env()['PATH']} U=''; [ $(id -u) = 0 ] || {otherwise}\n"
        nsenter = f"exec nsenter $U -t {self.sandbox.init_pid} -m -u -i -p -n -r -w -- ip netns exec"
        hosts = " ".join(p.name for p in self.hosts)
        for name, text in (
                ("kubectl", f"export KUBECONFIG={self.kubeconfig} HOME={self.dir}/home\n"
                            f'{nsenter} {self.cp.name} {tool("kubectl")} "$@"\n'),
                ("on", f"# usage: on PLACE COMMAND...   PLACE: {hosts}\n"
                       f'place=$1; shift; [ $# -gt 0 ] || set -- sh\n{nsenter} "$place" "$@"\n')):
            (self.dir / name).write_text("#!/bin/sh\n" + as_root + text)
            (self.dir / name).chmod(0o755)
        self.sandbox.keep()
        return f"""\
  kubectl             {self.dir}/kubectl get services -A
  from the client     {self.dir}/on client curl http://ADDRESS/
  a shell on a node   {self.dir}/on node1          (or one of: {hosts})
  logs                {self.dir}/logs/
                      (this cluster has no kubelets, so `kubectl logs` does not work)
  delete the cluster  {sys.executable} -m test.lab.demo --end {self.run_id}
"""

    # ---- setting up ----

    def _start(self) -> None:
        started = time.monotonic()
        self._write_files()
        self.hosts = [self.cp, network.CLIENT, *(n.host for n in self.nodes)]
        self.sandbox.run(["sh", "-s"], input=network.script(self.hosts, self.mgmt))
        if self.pod_network == "vxlan":
            self.sandbox.run(["sh", "-s"], input=vxlan.script([n.host for n in self.nodes]))
        self.etcd = self.process("etcd", [
            os.environ.get("LAB_ETCD") or tool("etcd"),
            "--data-dir", f"{self.dir}/etcd/data", "--listen-client-urls", "http://127.0.0.1:2379",
            "--advertise-client-urls", "http://127.0.0.1:2379", "--listen-peer-urls", "http://127.0.0.1:2380"],
            netns=self.cp.name, env={"ETCD_LOGGER": "zap", "ETCD_LOG_LEVEL": "warn"})  # etcd 3.3 (Ubuntu 22.04) rejects the flags
        self.etcd.start()
        self.apiserver = self.process("kube-apiserver", self._apiserver_argv(), netns=self.cp.name)
        self.apiserver.start()
        self.wait_api()
        self.seconds["control plane"] = time.monotonic() - started
        with ThreadPoolExecutor(2) as pool:
            install = pool.submit(self._install)
            for node in self.nodes:
                self.api.create("/api/v1/nodes", self._node_object(node))
            for node in self.nodes:
                node.kube_proxy = self._start_kube_proxy(node.name, node.name)
            if self.cp_proxy:  # kube-proxy needs the hostname of an existing Node, or it waits for one
                self._start_kube_proxy(self.cp.name, self.nodes[0].name)
            install.result()
        self.seconds["all"] = time.monotonic() - started

    def _write_files(self) -> None:
        (self.dir / "home").mkdir()
        api_ips = ["127.0.0.1", "::1", "10.96.0.1", "fd96::1", self.cp.ip, self.cp.ip6, self.cp.mgmt_ip]
        pki.make_certificates(self.dir / "pki", api_ips)
        self.ca = self.dir / "pki/ca.crt"
        self.tokens = pki.Tokens(self.dir / "tokens.csv", self.namespace, self.prefix, self.extra_users)
        (self.dir / "audit-policy.json").write_text(json.dumps(audit.POLICY))
        self.audit = audit.Audit(self.dir / "audit.log")
        self.kubeconfig = self.dir / "kubeconfig"
        pki.write_kubeconfig(self.kubeconfig, f"https://127.0.0.1:{API_PORT}", self.ca, self.tokens["admin"])
        self.api = self.api_as("admin")

    def api_as(self, user: str, address: str = "127.0.0.1", port: int = API_PORT) -> Api:
        """Returns an API client for "admin", "controller", "speaker", "kube-proxy" or "unprivileged" (a ServiceAccount without roles)."""
        return Api(self.sandbox, self.cp.name, address, port, str(self.ca), self.tokens[user])

    def _apiserver_argv(self) -> list[str]:
        pki_dir = f"{self.dir}/pki"
        return [
            tool("kube-apiserver", self.kubernetes), "--etcd-servers=http://127.0.0.1:2379",
            f"--service-cluster-ip-range={network.SERVICES}", "--bind-address=::", f"--secure-port={API_PORT}",
            f"--advertise-address={self.cp.ip}", f"--tls-cert-file={pki_dir}/server.crt",
            f"--tls-private-key-file={pki_dir}/server.key", f"--cert-dir={self.dir}/home",
            "--service-account-issuer=https://lab", f"--service-account-key-file={pki_dir}/sa.key",
            f"--service-account-signing-key-file={pki_dir}/sa.key", f"--token-auth-file={self.dir}/tokens.csv",
            "--authorization-mode=RBAC", "--endpoint-reconciler-type=none", "--allow-privileged=true",
            # No controller creates ServiceAccounts and their Secrets here.
            "--disable-admission-plugins=ServiceAccount",
            f"--audit-policy-file={self.dir}/audit-policy.json", f"--audit-log-path={self.dir}/audit.log",
            f"--audit-log-maxsize={audit.LOG_MAX_MB}", *self.api_args]

    def _node_object(self, node: Node) -> dict[str, Any]:
        return {
            "metadata": {"name": node.name,
                         "labels": {"kubernetes.io/hostname": node.name, "kubernetes.io/os": "linux"}},
            "spec": {"podCIDRs": [f"{node.host.pod_ip(0)}/24", f"{node.host.pod_ip6(0)}/64"],
                     "podCIDR": f"{node.host.pod_ip(0)}/24"},
            "status": {
                "addresses": [{"type": "InternalIP", "address": node.ip}, {"type": "InternalIP", "address": node.ip6},
                              {"type": "Hostname", "address": node.name}],
                "conditions": [{"type": "Ready", "status": "True", "reason": "KubeletReady"},
                               {"type": "NetworkUnavailable", "status": "False", "reason": "RouteCreated"}]}}

    def _start_kube_proxy(self, netns: str, hostname: str) -> Process:
        proxy = self.process(f"kube-proxy-{netns}", self._kube_proxy_argv(netns, hostname), netns=netns)
        proxy.start()
        return proxy

    def _kube_proxy_argv(self, netns: str, hostname: str) -> list[str]:
        config = self.dir / f"kube-proxy-{netns}.json"
        kubeconfig = self.dir / f"kube-proxy-{netns}.kubeconfig"
        pki.write_kubeconfig(kubeconfig, f"https://{self.cp.mgmt_ip if self.mgmt else self.cp.ip}:{API_PORT}", self.ca,
                             self.tokens["kube-proxy"])
        config.write_text(json.dumps({
            "apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration", "mode": self.proxy_mode,
            "clientConnection": {"kubeconfig": str(kubeconfig)}, "hostnameOverride": hostname,
            "clusterCIDR": f"{network.PODS4},{network.PODS6}", "conntrack": {"maxPerCore": 0, "min": 0},
            self.proxy_mode: {"minSyncPeriod": "100ms"}, "metricsBindAddress": "127.0.0.1:10249",
            "healthzBindAddress": "0.0.0.0:10256"}))
        return [tool("kube-proxy", self.kubernetes), f"--config={config}"]

    def _install(self) -> None:
        if self.manifests:
            objects = self.manifests.read_text().split("\n---\n")
            self.apply("\n---\n".join(o for o in objects
                                      if self.webhooks or "\nkind: ValidatingWebhookConfiguration\n" not in o))
            self.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")

    # ---- the control plane ----

    def process(self, name: str, argv: list[str], **kw: Any) -> Process:
        """Creates a process that ends with the lab. A failed wait shows the log of a process that has died."""
        p = Process(self.sandbox, name, argv, **kw)
        self.processes.append(p)
        return p

    def api_ready(self) -> bool | NotYet:
        if not self.apiserver.alive or not self.etcd.alive:
            tails = "\n".join(p.tail() for p in (self.etcd, self.apiserver))
            raise AssertionError("the control plane exited:\n" + tails)
        try:
            status, body = self.api.exchange("GET", "/readyz", timeout=2)
            return status == 200 or NotYet(body)
        except OSError as e:
            return NotYet(e)

    def wait_api(self, timeout: float = 60) -> None:
        self.wait_for("the API server is ready", self.api_ready, timeout)

    def kubectl(self, *args: str, input: str | None = None, check: bool = True, timeout: float = 60) -> str:
        r = self.sandbox.run([tool("kubectl", self.kubernetes), *args], netns=self.cp.name, env={"KUBECONFIG": str(self.kubeconfig)},
                             input=input, check=check, timeout=timeout)
        return r.stdout if check else r.stdout + r.stderr

    def apply(self, what: str | dict[str, Any] | list[dict[str, Any]]) -> str:
        """Runs `kubectl apply` on YAML text, one object or a list of objects."""
        if isinstance(what, list):
            what = {"apiVersion": "v1", "kind": "List", "items": what}
        return self.kubectl("apply", "-f", "-", input=what if isinstance(what, str) else json.dumps(what))

    def wait_for(self, what: str, condition: Any, timeout: float = 20, pause: float = 0.05) -> Any:
        return wait_until(condition, what, timeout, pause, self.tails)

    def tails(self) -> list[str]:
        """Returns the log tails of the programs, the API server and any process that has died."""
        programs = [*([self.controller] if self.controller else []), *self.speakers.values()]
        others = [p for p in self.processes if p is self.apiserver or not p.alive]
        return [p.tail(12) for p in programs] + [p.tail(5) for p in others]

    def switch(self, *argv: str) -> str:
        """Runs a command in the switch's namespace. The bridge ports are named after the hosts."""
        return self.sandbox.run(list(argv), netns=network.SWITCH).stdout

    # ---- the programs under test ----

    def server_for(self, host: network.Host) -> tuple[str, int]:
        return (self.cp.mgmt_ip if self.mgmt else self.cp.ip), API_PORT

    def _program(self, workload: dict[str, Any], pod_name: str, host: network.Host) -> Program:
        spec = workload["spec"]["template"]["spec"]
        account = spec.get("serviceAccountName", "default").removeprefix(self.prefix)
        return Program(self.sandbox, self.api, self.build / spec["containers"][0]["name"], self.tokens[account], self.ca,
                       self.server_for(host), workload, pod_name, host, [host.mgmt_ip] if self.gossip_on_mgmt else None)

    def prepare_programs(self) -> None:
        """Creates the Pod objects of the installed Deployment and DaemonSet, without starting the programs."""
        apps = f"/apis/apps/v1/namespaces/{self.namespace}"
        deployment = self.api.get(f"{apps}/deployments/{self.prefix}controller")
        daemonset = self.api.get(f"{apps}/daemonsets/{self.prefix}speaker")
        self.controller = self._program(deployment, f"controller-{self.run_id}-x1", self.cp)
        self.speakers = {n.name: self._program(daemonset, f"speaker-x{n.host.number}", n.host) for n in self.nodes}
        for p in self.programs():
            p.create_pod()

    def second_controller(self, node: int = 1) -> Program:
        """Creates a second controller Pod on a node, without starting it. programs() does not include this controller."""
        deployment = self.api.get(f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments/controller")
        p = self._program(deployment, f"controller-{self.run_id}-x2", self.nodes[node - 1].host)
        p.create_pod()
        self.processes.append(p)
        return p

    def programs(self) -> list[Program]:
        assert self.controller, "prepare_programs() first"
        return [self.controller, *self.speakers.values()]

    def start_programs(self, speaker_args: list[str] | None = None, **kw: Any) -> None:
        """Starts the controller and a speaker on each node, and waits until all are ready."""
        if not self.controller:
            self.prepare_programs()
        for s in self.speakers.values():
            s.extra_args = speaker_args or []
            s.report_creating()
        for p in self.programs():
            self.wait_for(f"{p.name} can be mounted", p.secrets_exist, 30)
            p.start(**kw)
        for p in self.programs():
            self.wait_for(f"{p.name} is ready", lambda p=p: self.program_ready(p), 30)

    def webhook_endpoints(self, name: str = "metallb-webhook-service", ip: str = "") -> None:
        """Creates the webhook Service's EndpointSlice, as kube-controller-manager would. The default IP is the controller's host."""
        self.api.create(f"/apis/discovery.k8s.io/v1/namespaces/{self.namespace}/endpointslices", {
            "addressType": "IPv4", "metadata": {"name": "webhook", "labels": {"kubernetes.io/service-name": name}},
            "ports": [{"name": "", "port": 9443, "protocol": "TCP"}],
            "endpoints": [{"addresses": [ip or self.cp.ip], "conditions": {"ready": True}}]})

    def connect_webhooks(self) -> None:
        """Creates the webhooks' endpoints, and waits until the API server has seen them. The controller must be running."""
        pool = {"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool", "metadata": {"name": "dry-run"},
                "spec": {"addresses": ["192.0.2.0/30"]}}

        def is_admitted() -> bool | NotYet:
            status, body = self.api.exchange("POST", f"{METALLB}/namespaces/{self.namespace}/ipaddresspools?dryRun=All", pool)
            return status == 201 or NotYet(f"{status} {body}")

        self.webhook_endpoints()
        self.wait_for("the webhooks answer", is_admitted, 30)

    def program_ready(self, program: Program, path: str = "/readyz", port: int = 17472) -> bool | NotYet:
        """Returns the result of the kubelet's readiness probe."""
        if not program.alive:
            raise AssertionError(f"{program.name} ended\n" + program.tail(40))
        status, body = self.http(program.host, port, path)
        return status == 200 or NotYet(f"{status} {body}")

    def http(self, host: network.Host, port: int, path: str, timeout: float = 2) -> tuple[int, str]:
        """Sends a plain HTTP GET to a host's loopback address. Returns (status, body), or (0, error) without a response."""
        import http.client
        import socket
        c = http.client.HTTPConnection("127.0.0.1", port, timeout=timeout)
        try:
            with self.sandbox.in_netns(host.name):
                c.sock = socket.create_connection(("127.0.0.1", port), timeout)
            c.request("GET", path)
            response = c.getresponse()
            return response.status, response.read().decode(errors="replace")
        except (OSError, http.client.HTTPException) as e:
            return 0, str(e)
        finally:
            c.close()

    def metrics(self, program: Program, port: int = 9120) -> dict[str, float]:
        """Scrapes a program started with --metrics-plain-http. The keys are series names with labels, in Prometheus text format."""
        status, body = self.http(program.host, port, "/metrics")
        assert status == 200, f"{program.name}: {status} {body}"
        rows = (line.rsplit(" ", 1) for line in body.split("\n") if line and line[0] != "#")
        return {name: float(value) for name, value in rows}

    def fault_proxy(self) -> FaultProxy:
        """Returns the lab's fault proxy, starting it on first use."""
        self.faults = self.faults or FaultProxy(self)
        return self.faults

    # ---- user objects ----

    def pod(self, name: str, node: int = 1, port: int = 8080) -> Pod:
        """Starts a server on node number `node` (from 1), with IPs from that node's Pod CIDRs."""
        n = self.nodes[node - 1]
        n.pods += 1
        ip, ip6 = n.host.pod_ip(9 + n.pods), n.host.pod_ip6(9 + n.pods)
        if self.pod_network == "vxlan":
            netns = f"{n.name}-pod{n.pods}"
            self.sandbox.run(["sh", "-s"], input=vxlan.pod_script(n.host, netns, 9 + n.pods))
        else:
            netns = n.name
            n.exec("ip", "addr", "add", f"{ip}/32", "dev", "lo")
            n.exec("ip", "-6", "addr", "add", f"{ip6}/128", "dev", "lo", "nodad")
        server = str(ROOT / "test/lab/podserver.py")
        process = self.process(f"pod-{name}", [sys.executable, "-S", server, name, str(port), ip, ip6], netns=netns)
        process.start()
        self.wait_for(f"pod {name} listens", lambda: f"{ip}:{port}" in self.sandbox.run(["ss", "-Hltn"], netns=netns).stdout)
        self.pods.append(Pod(name, n, port, process, ip, ip6))
        return self.pods[-1]

    @staticmethod
    def endpoint_slice_object(service: str, pods: list[Pod], *, family: int = 4, namespace: str = "default",
                              ready: bool = True, port_name: str = "main") -> dict[str, Any]:
        return {
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": f"IPv{family}",
            "metadata": {"name": f"{service}-v{family}", "namespace": namespace,
                         "labels": {"kubernetes.io/service-name": service}},
            "ports": [{"name": f"{port_name}-{p.lower()}", "port": pods[0].port if pods else 8080, "protocol": p}
                      for p in ("TCP", "UDP")],
            "endpoints": [{"addresses": [p.ip if family == 4 else p.ip6], "nodeName": p.node.name,
                           "conditions": {"ready": ready, "serving": ready, "terminating": False}} for p in pods]}

    @staticmethod
    def service_object(name: str, *, namespace: str = "default", port: int = 80, target: int = 8080,
                       annotations: dict[str, str] | None = None, labels: dict[str, str] | None = None,
                       **spec: Any) -> dict[str, Any]:
        return {
            "apiVersion": "v1", "kind": "Service",
            "metadata": {"name": name, "namespace": namespace, "annotations": annotations or {},
                         "labels": labels or {}},
            "spec": {"type": "LoadBalancer", "ports": [
                {"name": f"main-{p.lower()}", "port": port, "targetPort": target, "protocol": p}
                for p in ("TCP", "UDP")], **spec}}

    def service(self, name: str, pods: list[Pod] | None = None, *, namespace: str = "default", **kw: Any) -> None:
        """Creates a LoadBalancer Service for TCP and UDP, and EndpointSlices with these Pods."""
        created = self.api.create(f"/api/v1/namespaces/{namespace}/services",
                                  self.service_object(name, namespace=namespace, **kw))
        for family in created["spec"].get("ipFamilies", ["IPv4"]):
            self.api.create(f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices",
                            self.endpoint_slice_object(name, pods or [], family=int(family[-1]), namespace=namespace))

    def delete_service(self, name: str, namespace: str = "default") -> None:
        self.api.delete(f"/api/v1/namespaces/{namespace}/services/{name}")
        self.delete_endpoint_slices(name, namespace)

    def delete_endpoint_slices(self, name: str, namespace: str = "default") -> None:
        """Deletes a Service's EndpointSlices, as kube-controller-manager would in a full cluster."""
        for s in self.api.items(f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices",
                                labels=f"kubernetes.io/service-name={name}"):
            self.api.delete(f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices/{s['metadata']['name']}")

    def addresses(self, name: str, namespace: str = "default") -> list[str]:
        """Returns the Service's load balancer IPs. Empty if the Service is pending or does not exist."""
        found = self.api.find(f"/api/v1/namespaces/{namespace}/services/{name}") or {}
        return [i["ip"] for i in found.get("status", {}).get("loadBalancer", {}).get("ingress", []) if "ip" in i]

    def wait_address(self, name: str, namespace: str = "default", timeout: float = 20) -> str:
        """Waits until the Service has an IP from an existing pool. The controller may see a Service before a pool change, and briefly
        assign an IP from a deleted pool."""
        def allocated() -> list[str] | NotYet:
            found = self.addresses(name, namespace)
            ranges = [*p["spec"]["addresses"] for p in self.api.items(f"{METALLB}/ipaddresspools")]
            return found if found and any(range_contains(found[0], r) for r in ranges) else NotYet(f"{found} of {ranges}")
        return self.wait_for(f"Service {namespace}/{name} has an address", allocated, timeout)[0]

    def wait_announced(self, timeout: float = 20) -> None:
        """Waits until every Service has Announced=True. After that, the controller has nothing more to write to them."""
        def all_announced() -> bool:
            services = [s for s in self.api.items("/api/v1/services") if s["spec"]["type"] == "LoadBalancer"]
            return all(any(c["type"] == "metallb.io/Announced" and c["status"] == "True" for c in s["status"].get("conditions", []))
                       for s in services)
        self.wait_for("every Service has Announced=True", all_announced, timeout)

    def pool(self, name: str, *addresses: str, **spec: Any) -> None:
        self.api.create(f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools", {
            "apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool",
            "metadata": {"name": name, "namespace": NAMESPACE}, "spec": {"addresses": list(addresses), **spec}})

    def advertisement(self, name: str, **spec: Any) -> None:
        self.api.create(f"{METALLB}/namespaces/{NAMESPACE}/l2advertisements", {
            "apiVersion": "metallb.io/v1beta1", "kind": "L2Advertisement",
            "metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec})

    def remove(self, kind: str, name: str) -> None:
        """Deletes a MetalLB object. `kind` is the plural: ipaddresspools, l2advertisements."""
        self.api.delete(f"{METALLB}/namespaces/{NAMESPACE}/{kind}/{name}")

    def pool_status(self, name: str) -> dict[str, Any]:
        return self.api.get(f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools/{name}").get("status", {})

    def node_of_mac(self, mac: str) -> Node:
        return next(n for n in self.nodes if n.mac == mac)

    def events(self, name: str, namespace: str = "default") -> list[dict[str, Any]]:
        """Returns MetalLB's events for an existing Service. Excludes events of an earlier Service with the same name, and the API server's
        own: on a busy machine its repair loop warns about cluster IPs that it does not know yet."""
        service = self.api.get(f"/api/v1/namespaces/{namespace}/services/{name}")
        found = self.api.items(f"/api/v1/namespaces/{namespace}/events", fields=f"involvedObject.uid={service['metadata']['uid']}")
        return [e for e in found if e.get("source", {}).get("component", "").startswith("metallb-")]
