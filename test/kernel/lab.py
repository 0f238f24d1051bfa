# SPDX-License-Identifier: Apache-2.0
"""A Lab whose three nodes run in the guest. One guest serves all tests: prepare() connects the nodes anew for each network."""

import http.client
import ipaddress
import itertools
import json
import re
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from test.kernel import networks
from test.kernel.guest import SLOW_S, Guest
from test.kernel.networks import Network, batch
from test.lab import network
from test.lab.client import Client, socket_for
from test.lab.election import ranking
from test.lab.lab import Lab, Node, Pod
from test.lab.process import NotYet, Violation
from test.lab.sandbox import ROOT

# With the default of 0.8 s, a busy guest would look like a dead node.
FAILOVER_S = 2
SPEAKER_ARGS = [f"--failover-time-ms={FAILOVER_S * 1000}", "--failback-delay=2", "--metrics-plain-http", "--port=9120"]
MAX_GAP_S = 1  # a shorter time without replies is no gap: it costs a client one retransmission
SERVICE = "web"
SERVICE_PATH = f"/api/v1/namespaces/default/services/{SERVICE}"
POD_PORT = 8080
SYNC_S = 400  # on a busy machine, one sync of IPVS on all nodes can take more than a minute
POLL_S = 0.25


@dataclass(frozen=True)
class Replies:
    """The ARP or NDP replies for one IP during a period."""

    macs: set[str]
    gap: float  # the longest time without a reply, in seconds


class KernelLab(Lab):
    """The lab has one Service at a time. Its IPs rank the nodes as `owner`, `standby` and `third`, and its Pod runs on `third`."""

    def __init__(self) -> None:
        self.network: Network | None = None
        self.ips: list[str] = []
        self._used: set[str] = set()
        self._bond_macs: dict[str, str] = {}  # A balance-alb bond replies with the MAC address of any of its ports.
        super().__init__(nodes=0)

    def _start(self) -> None:
        super()._start()
        hosts = network.nodes(3)
        self.sandbox.run(["sh", "-ec", networks.outside()])
        self.guest = Guest(self.sandbox, [h.name for host in hosts for h in (host, networks.ipvlan_pod(host))], networks.TAPS)
        self.sandbox = self.guest  # type: ignore[assignment]
        self.processes.append(self.guest.kernel)
        self.guest.shell(networks.switch())
        self.nodes = [Node(self, host) for host in hosts]
        self.owner, self.standby, self.third = self.nodes
        for node in self.nodes:
            self.api.create("/api/v1/nodes", self._node_object(node))
        self.prepare_programs()
        self.controller.start()
        self.wait(f"{self.controller.name} is ready", lambda: self.program_ready(self.controller))
        self.pool("pool", "10.4.8.0/21", "fd00:10:4::8:0/112", "10.5.0.128/25", "fd00:10:5::8:0/112")

    def wait(self, what: str, condition: Callable[[], Any], timeout: float = SLOW_S) -> Any:
        """Like wait_for(), but polls slowly, so that the guest has time for its work."""
        return self.wait_for(what, condition, timeout, POLL_S)

    def http(self, host: network.Host, port: int, path: str, timeout: float = 5) -> tuple[int, str]:
        """Reaches a node from the control plane, because this process cannot enter the guest's namespaces."""
        if not host.is_node:
            return super().http(host, port, path, timeout)
        c = http.client.HTTPConnection(host.ip, port, timeout=timeout)
        try:
            with self.sandbox.in_netns(self.cp.name):
                c.sock = socket.create_connection((host.ip, port), timeout)
            c.request("GET", path)
            response = c.getresponse()
            return response.status, response.read().decode(errors="replace")
        except (OSError, http.client.HTTPException) as e:
            return 0, str(e)
        finally:
            c.close()

    # ---- setting up a network ----

    def prepare(self, net: Network) -> None:
        """Connects the nodes as `net` says. Afterwards no speaker runs, and there is no Service."""
        for speaker in self.speakers.values():
            speaker.kill()
            speaker.clear_state()
        if self.api.find(SERVICE_PATH):
            self.delete_service(SERVICE)
            self.remove("l2advertisements", "all")
        old, self.network = self.network, net
        hosts = [node.host for node in self.nodes]
        if old:
            self.guest.shell(networks.disconnect(old, hosts))
        same_proxies = old and (old.proxy_mode, old.without_strict_arp) == (net.proxy_mode, net.without_strict_arp)
        if not same_proxies:
            self._reset_nodes()
        self.guest.shell(networks.connect(net, hosts))
        if not same_proxies:
            self._start_pod()
        self.client = Client(self.sandbox, net.client)
        self._bond_macs = {mac: node.mac for node in self.nodes if net.bond == "balance-alb"
                           for mac in re.findall(r"link/ether (\S+)", node.exec("ip", "link", "show", "master", "bond0"))}

    def _reset_nodes(self) -> None:
        """Replaces the nodes' namespaces, so that no rule of an earlier kube-proxy remains."""
        for process in [p for p in self.processes if p.netns in self.speakers]:
            process.kill()
            self.processes.remove(process)
        self.guest.shell("".join(networks.new_namespace(node.name) for node in self.nodes))

    def _start_pod(self) -> None:
        node = self.third
        ip, ip6 = node.host.pod_ip(10), node.host.pod_ip6(10)
        self.guest.shell(batch(f"ip -n {node.name}", [f"addr add {ip}/32 dev lo", f"addr add {ip6}/128 dev lo nodad"]))
        server = self.process("pod-web", [sys.executable, "-S", str(ROOT / "test/lab/podserver.py"), "web", str(POD_PORT), ip, ip6],
                              netns=node.name)
        server.start()
        self.web = [Pod("web", node, POD_PORT, server, ip, ip6)]

    def start_proxies(self) -> None:
        """Starts kube-proxy unless it runs. A late start saves time, because one sync then covers the Service, its IPs and its Pod."""
        self.proxy_mode = self.network.proxy_mode
        for node in self.nodes:
            if not (node.kube_proxy and node.kube_proxy.alive):
                node.kube_proxy = self._start_kube_proxy(node.name, node.name)

    def _kube_proxy_argv(self, netns: str, hostname: str) -> list[str]:
        argv = super()._kube_proxy_argv(netns, hostname)
        path = Path(argv[-1].removeprefix("--config="))
        config = json.loads(path.read_text())
        # A periodic sync starts dozens of processes, and would keep the guest busy.
        config[self.proxy_mode] = {"minSyncPeriod": "1s", "syncPeriod": "1h"}
        if self.proxy_mode == "ipvs":
            config["ipvs"]["strictARP"] = hostname not in self.network.without_strict_arp
        path.write_text(json.dumps(config))
        return argv

    def _unused_ip(self, first: str) -> str:
        names = [node.name for node in self.nodes]
        ips = (str(ipaddress.ip_address(first) + n) for n in itertools.count(1))
        ip = next(ip for ip in ips if ip not in self._used and ranking(names, ip) == names)
        self._used.add(ip)
        return ip

    def create_service(self, **advertisement: Any) -> None:
        """Creates the Service and its L2Advertisement, and waits until every node forwards to the Pod."""
        firsts = ("10.5.0.128", "fd00:10:5::8:0") if self.network.vlan else ("10.4.8.0", "fd00:10:4::8:0")
        wanted = [self._unused_ip(first) for first in firsts[:1 + self.network.has_ipv6]]
        self.advertisement("all", **advertisement)
        self.service(SERVICE, self.web, annotations={"metallb.io/loadBalancerIPs": ",".join(wanted)},
                     ipFamilyPolicy="RequireDualStack" if self.network.has_ipv6 else "SingleStack")
        self.wait_ips()
        self.start_proxies()
        port = self.api.get(SERVICE_PATH)["spec"]["ports"][0]["nodePort"]
        for node in self.nodes:
            for ip in (node.ip, node.ip6)[:len(wanted)]:
                self.wait(f"{ip} forwards to the Pod", lambda: Client(self.sandbox).tcp(ip, port), SYNC_S)

    def wait_ips(self) -> None:
        self.ips = self.wait("the Service has its IPs", lambda: self.addresses(SERVICE))

    def start_speakers(self, *nodes: Node) -> None:
        """Starts the speakers of these nodes, or of all, and waits until they know each other. The other nodes have no speaker Pod."""
        speakers = [self.speakers[node.name] for node in nodes or self.nodes]
        for speaker in self.speakers.values():
            if self.api.find(f"/api/v1/namespaces/{speaker.namespace}/pods/{speaker.pod_name}"):
                speaker.delete_pod()
        for speaker in speakers:
            speaker.create_pod()
        for speaker in speakers:
            self.wait(f"{speaker.name} can be mounted", speaker.secrets_exist)
            speaker.extra_args, speaker.in_guest = SPEAKER_ARGS, True
            speaker.start()
        self.wait_members(*nodes)

    def wait_members(self, *nodes: Node) -> None:
        def knows_all(node: Node) -> bool:
            assert self.speakers[node.name].alive, self.speakers[node.name].tail()
            return f'metallb_memberlist_members{{state="alive"}} {len(nodes or self.nodes)}\n' in self.http(node.host, 9120, "/metrics")[1]

        for node in nodes or self.nodes:
            self.wait(f"the speaker on {node.name} knows the others", lambda: knows_all(node))

    def settle(self) -> None:
        """Waits until the owner serves every IP, and the standbys have had time to ping it and to find their witnesses."""
        self.wait_served_by(self.owner)
        time.sleep(2 * FAILOVER_S)

    # ---- faults ----

    def replace_speaker(self, node: Node, gap: float) -> None:
        """Replaces the speaker's Pod as a rolling update does, and waits until the new speaker has had time to resume its IPs."""
        self.speakers[node.name].replace_pod(gap)
        self.wait_members()
        time.sleep(FAILOVER_S)

    def set_forwarding(self, node: Node, forwarding: bool) -> None:
        """Blocks or unblocks the node's switch ports. The node keeps its carrier."""
        self.guest.shell(batch("bridge", [f"link set dev {port} state {3 if forwarding else 0}" for port in self.network.ports(node.name)]))

    # ---- what the client sees ----

    def replies(self, ip: str) -> list[str]:
        """Sends one request, and returns the MAC address in each reply."""
        with socket_for(self.sandbox, ip, self.client.host) as s:
            macs = [self._bond_macs.get(reply.mac, reply.mac) for reply in s.replies(ip, 0.5)]
        return sorted(set(macs) if self._bond_macs else macs)  # Such a bond also repeats replies by itself.

    def kernels_reply_for(self, ip: str) -> bool:
        """IPVS adds the IP to an interface of every node. Only ARP, and not NDP, answers for the addresses of other interfaces."""
        return bool(self.network.without_strict_arp) and ":" not in ip

    def wait_served_by(self, node: Node, timeout: float = 60) -> None:
        """Waits until the node, and no other speaker, replies for every IP, and the client reaches the Pod."""
        def only_node_replies(ip: str) -> bool | NotYet:
            macs = set(self.replies(ip))
            return macs == {node.mac} or (Violation if len(macs) > 1 else NotYet)(macs)

        for ip in self.ips:
            if not self.kernels_reply_for(ip):
                self.wait(f"only {node.name} replies for {ip}", lambda: only_node_replies(ip), timeout)
            self.wait(f"{ip} leads to the Pod", lambda: self.client.tcp(ip), timeout)

    def observe(self, during: Callable[[], Any]) -> dict[str, Replies]:
        """Sends a request for each IP every 100 ms while `during` runs."""
        probe = self.sandbox.popen([str(self.build / "lab/probe"), "watch", "eth0", "600000", "100", *self.ips],
                                   netns=self.client.host.name, stdout=subprocess.PIPE, text=True)
        try:
            self.wait("the observer runs", lambda: Path(f"/proc/{probe.pid}/comm").read_text() == "probe\n")
            time.sleep(0.5)
            during()
        finally:
            probe.terminate()
        targets = json.loads(probe.communicate(timeout=SLOW_S)[0])["targets"]
        seen = {t["address"]: Replies({self._bond_macs.get(mac, mac) for mac in t["macs"]}, t["longest_silence_ms"] / 1000)
                for t in targets}
        print(seen)
        return seen

    def moves(self) -> list[tuple[str, str]]:
        """Returns the previous owner and the cause from each ipMoved event of the Service."""
        return [m.groups() for e in self.events(SERVICE) if e["reason"] == "ipMoved"
                for m in [re.search(r'moved from node "(.*?)".*\((\w+)\)$', e["message"])]]
