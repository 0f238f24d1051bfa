# SPDX-License-Identifier: Apache-2.0
"""Sets up a failover scenario and measures it as a client would: outage, moves and resets. situations.py has the faults.

    with Labs() as labs:
        s = labs.scenario()
        s.serve()
        print(s.measure(lambda: s.power_off(s.owner), seconds=2))

In every scenario node1 is the owner. By default the last node runs the only Pod, so that no measurement includes traffic to a dead Pod."""

import contextlib
import ipaddress
import re
import signal
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

from test.lab import failover, lingering, network
from test.lab.client_traffic import EstablishedConnections, TcpProber
from test.lab.election import ranking
from test.lab.lab import Lab, Node, Pod
from test.lab.process import Late, NotYet

POOL4, POOL6 = ipaddress.ip_network("10.4.8.0/21"), ipaddress.ip_network("fd00:10:4:0:fa::/112")
SHORT_FAILBACK = "--failback-delay=1"
METRICS_ARGS = ["--metrics-plain-http", "--port=9120"]
SETTLE_S = 1.5  # longer than SHORT_FAILBACK, and than one round of the forwarding check
CONNECTIONS = 20  # established connections per IP
AFTERMATH_OUTAGE_S = 3  # a later outage than the fault's own may come from a second move, or from a busy machine
CATCH_UP_S = 3  # longer than kube-proxy's minimum sync period, and shorter than the start of a new lab
NEVER = float("inf")
MOVES_METRIC = "metallb_layer2_moves_total"


@dataclass(frozen=True)
class Responder:
    """What one MAC claimed for an IP. Times are in seconds since the fault began."""

    replies: int
    announcements: int  # gratuitous ARP frames or unsolicited neighbor advertisements
    first: float
    last: float


@dataclass(frozen=True)
class Measurement:
    """What the client saw of one IP. Times are in seconds. The last five fields keep their defaults if the client opened no connections."""

    moves: int  # changes of the MAC that the IP resolves to
    silence: float  # longest time without an ARP or NDP reply
    split_brain: float  # longest time in which two MACs replied to each request
    responders: dict[str, Responder]  # by node name, or by MAC for other hosts
    final: list[str]  # the responders that still replied at the end
    outage: float = 0  # longest time in which no connection could be opened; NEVER if that lasted until the end
    failed: int = 0  # connections that could not be opened
    resets: int = 0  # established connections that broke
    hung: int = 0  # established connections that were still waiting for a response at the end
    first_failure: str = ""  # the error and the start time of the first connection that could not be opened

    def __str__(self) -> str:
        who = ", ".join(f"{name} {r.first:.2f}..{r.last:.2f} s ({r.announcements} announcements)" for name, r in self.responders.items())
        return (f"outage {self.outage:.3f} s, {self.moves} moves, {self.resets} resets, {self.hung} hung, silence {self.silence:.3f} s, "
                f"split brain {self.split_brain:.3f} s; {who or 'no replies'}"
                + (f"; {self.failed} failed, first {self.first_failure}" if self.failed else ""))


@dataclass
class Outcome:
    """The measurements of one fault, by IP."""

    scenario: Scenario = field(repr=False)
    ips: dict[str, Measurement]
    aftermath: list[lingering.Aftermath] = field(default_factory=list)  # for each lingering client that was served after the fault

    def worst(self, key: str) -> float:
        return max(getattr(m, key) for m in self.ips.values())

    def __repr__(self) -> str:
        return "\n".join(f"{ip}: {m}" for ip, m in self.ips.items())


class Scenario:
    """Freshly started speakers in a lab, their Services, and the steps that undo the injected faults."""

    def __init__(self, lab: Lab, args: Sequence[str]) -> None:
        self.lab, self.args = lab, [*METRICS_ARGS, *args]
        self.owner, self.standby, self.backend = lab.nodes[0], lab.nodes[1], lab.web[0].node
        self.services: dict[str, list[str]] = {}  # the IPs of each Service
        self.pods = lab.web  # the endpoints of new Services
        self.spec: dict[str, Any] = {}  # further fields for the spec of new Services
        self.undo = contextlib.ExitStack()
        self.reusable = True  # False: the next scenario needs a new lab
        self.watch_s: float = 0  # for how long measure() watches the lingering clients after a fault
        self.lingering_hosts = [network.CLIENT]

    @property
    def ips(self) -> list[str]:
        return [*ips for ips in self.services.values()]

    def order(self) -> list[Node]:
        """Returns the nodes in the election order of the first Service."""
        by_name = {n.name: n for n in self.lab.nodes}
        return [by_name[name] for name in ranking(by_name, self.ips[0])]

    # ---- setting up ----

    def start_speakers(self) -> None:
        failover.restart_speakers(self.lab, self.args)
        failover.wait_members(self.lab)

    def start_pod(self, node: Node) -> Pod:
        """Starts a Pod that ends with the scenario."""
        pod = self.lab.pod(f"web-{node.name}-{node.pods}", self.lab.nodes.index(node) + 1)
        self.undo.callback(self.lab.processes.remove, pod.process)
        self.undo.callback(pod.process.kill)
        return pod

    def use_local_pods(self, *nodes: Node) -> None:
        """Gives new Services `externalTrafficPolicy: Local` and one Pod on each of the nodes."""
        self.pods = [self.start_pod(node) for node in nodes]
        self.spec["externalTrafficPolicy"] = "Local"

    def set_endpoints(self, pods: list[Pod]) -> None:
        for name, ips in self.services.items():
            for family in (4,) if len(ips) == 1 else (4, 6):
                self.lab.api.patch(f"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/{name}-v{family}",
                                   self.lab.endpoint_slice_object(name, pods, family=family))

    def reserve(self, owner: Node | None = None) -> str:
        """Chooses unused IPs for a dual-stack Service, for which `owner` is elected. Any other node ranks above the backend's node.
        Returns the name for create()."""
        owner = owner or self.owner
        while True:
            n = next(self.lab.blocks) + 1
            order = ranking((node.name for node in self.lab.nodes), str(POOL4[n]))
            if order[0] == owner.name and self.backend.name in (order[0], order[-1]):
                self.services[f"web{n}"] = [str(POOL4[n]), str(POOL6[n])]
                return f"web{n}"

    def create(self, name: str) -> None:
        self.lab.service(name, self.pods, annotations={"metallb.io/loadBalancerIPs": ",".join(self.services[name])},
                         ipFamilyPolicy="SingleStack" if len(self.services[name]) == 1 else "RequireDualStack", **self.spec)
        self.undo.callback(lambda: self.reusable and self.lab.delete_service(name))

    def serve(self, *owners: Node, settle: float = SETTLE_S) -> None:
        """Starts the speakers and creates one Service for each of `owners` (default: the owner). Returns when the cluster is at rest."""
        self.start_speakers()
        self.add_services(*owners or [self.owner])
        time.sleep(settle)

    def add_services(self, *owners: Node) -> None:
        """Creates one Service for each of `owners`, and waits until the client can connect through these nodes."""
        names = [self.reserve(owner) for owner in owners]
        for name in names:
            self.create(name)
        for name, owner in zip(names, owners):
            self.wait_owner(owner, self.services[name])
        for node in self._nodes_with_kube_proxy():
            self.wait_rules(node)
        for ip in self.ips:
            self.lab.wait_for(f"{ip} leads to the Pod", lambda ip=ip: self.lab.client.tcp(ip))

    def wait_owner(self, node: Node, ips: list[str] | None = None, timeout: float = 30) -> None:
        self.wait_replies_from(node.mac, ips, timeout)

    def wait_replies_from(self, mac: str, ips: list[str] | None = None, timeout: float = 30) -> None:
        for ip in ips or self.ips:
            self.lab.wait_for(f"only {mac} answers for {ip}",
                              lambda ip=ip: (m := self.lab.client.who_has(ip, 0.03)) and set(m) == {mac} or NotYet(m), timeout)

    def wait_ready(self, node: Node) -> None:
        speaker = self.lab.speakers[node.name]
        self.lab.wait_for(f"{speaker.name} is ready", lambda: self.lab.program_ready(speaker), 30)

    def wait_rules(self, node: Node) -> None:
        """Waits until kube-proxy on the node has rules for all IPs."""
        self.lab.wait_for(f"kube-proxy on {node.name} has written its rules", lambda: self._ips_with_rules(node) == set(self.ips), 30)

    def wait_rules_removed(self) -> None:
        """Waits briefly until every kube-proxy has seen the deletion of the Services. Raises Late otherwise."""
        self.lab.wait_for("every kube-proxy has removed its rules",
                          lambda: not any(map(self._ips_with_rules, self._nodes_with_kube_proxy())), CATCH_UP_S)

    def has_failed_watch(self) -> bool:
        """Returns whether a kube-proxy has logged that it could not list or watch a resource."""
        return any("Failed to watch" in node.kube_proxy.log() for node in self.lab.nodes if node.kube_proxy)

    def _nodes_with_kube_proxy(self) -> list[Node]:
        return [node for node in self.lab.nodes if node.kube_proxy and node.kube_proxy.alive]

    def _ips_with_rules(self, node: Node) -> set[str]:
        command = "nft list ruleset" if self.lab.proxy_mode == "nftables" else "iptables-save; ip6tables-save"
        return set(self.ips) & set(re.findall(r"[0-9a-f.:]+", node.exec("sh", "-c", command)))

    # ---- common faults ----

    def shell(self, netns: str, script: str, undo: str = "") -> None:
        """Runs a shell script in a host's or the switch's namespace. The script `undo` runs there when the scenario ends."""
        self.lab.sandbox.run(["sh", "-ec", script], netns=netns, timeout=120)
        if undo:
            self.undo.callback(self.shell, netns, undo)

    def power_off(self, *nodes: Node) -> None:
        """Takes the links of all the nodes down at the same moment, and kills their speakers."""
        ports = [n.name + suffix for n in nodes for suffix in ("", "-m")[:1 + self.lab.mgmt]]
        for speaker in (self.lab.speakers[node.name] for node in nodes):
            if speaker.alive:
                speaker.pause()  # See Node.power_off().
        self.lab.sandbox.run(["ip", "-n", network.SWITCH, "-batch", "-"], input="".join(f"link set {port} down\n" for port in ports))
        self.undo.callback(self.shell, network.SWITCH, "\n".join(f"ip link set {port} up" for port in ports))
        for node in nodes:
            self.lab.speakers[node.name].kill()

    def power_on(self, node: Node) -> None:
        node.exec("conntrack", "-F")
        node.power_on()

    def label(self, node: Node, key: str, value: str | None = "") -> None:
        """Sets a label of the Node until the scenario ends. The value None removes the label."""
        self.lab.api.patch(node.path(), {"metadata": {"labels": {key: value}}})
        self.undo.callback(self.lab.api.patch, node.path(), {"metadata": {"labels": {key: None}}})

    # ---- measuring ----

    def measure(self, fault: Callable[[], Any], seconds: float, *, connect: bool = True, interval: float = 0.01,
                patience: float = 0.2, linger: bool = False) -> Outcome:
        """Measures all IPs from shortly before `fault` is called until `seconds` after it returns. Then watches the lingering clients for
        `watch_s`, and asserts that each IP that works again stays usable.

        connect   False: the client only sends ARP and NDP requests
        interval  seconds between two requests or connection attempts, which is the resolution of the times
        patience  seconds for which an established connection may wait for its last response
        linger    True: there are lingering clients even without `connect`"""
        hosts = self.lingering_hosts if self.watch_s and (connect or linger) else []
        clients = [lingering.LingeringClient(self.lab, ip, host) for ip in self.ips for host in hosts]
        try:
            outcome = self._measure_fault(fault, seconds, connect, interval, patience)
            outcome.aftermath = lingering.watch_all(clients, self.watch_s)
        finally:
            self._abort_pod_connections()
        assert all(seen.is_harmless(AFTERMATH_OUTAGE_S) for seen in outcome.aftermath), f"{outcome.aftermath}\nafter {outcome}"
        return outcome

    def _measure_fault(self, fault: Callable[[], Any], seconds: float, connect: bool, interval: float, patience: float) -> Outcome:
        lab, ips = self.lab, self.ips
        observer = failover.Observer(lab, *ips, interval_ms=interval * 1000)
        established: dict[str, EstablishedConnections] = {}
        probers: dict[str, TcpProber] = {}
        try:
            for ip in ips if connect else []:
                established[ip] = EstablishedConnections(lab.sandbox, ip, CONNECTIONS)
                probers[ip] = TcpProber(lab.sandbox, ip, interval=interval)
            observer.wait_started()
            time.sleep(0.2)
            began = time.monotonic()
            fault()
            time.sleep(seconds)
        finally:
            ended = time.monotonic()
            for prober in probers.values():
                prober.stop(wait=False)
            lan = observer.stop()
            hung = {ip: connections.stop(patience) for ip, connections in established.items()}
            for prober in probers.values():
                prober.stop()
        names = {n.mac: n.name for n in lab.nodes}
        outcome = Outcome(self, {})
        for ip, seen in lan.items():
            offset = seen["started_ms"] / 1000 - began
            responders = {names.get(mac, mac): Responder(r["replies"], r["announcements"], offset + r["first_ms"] / 1000,
                                                         offset + r["last_ms"] / 1000) for mac, r in seen["macs"].items()}
            final = sorted(name for name, r in responders.items() if r.replies and r.last > ended - began - 0.25)
            clients = (probers[ip].longest_failure(), len(probers[ip].failed), established[ip].resets, hung[ip],
                       probers[ip].first_failure(began)) if connect else ()
            outcome.ips[ip] = Measurement(seen["moves"], seen["longest_silence_ms"] / 1000, seen["longest_double_ms"] / 1000, responders,
                                          final, *clients)
        return outcome

    def _abort_pod_connections(self) -> None:
        """A Pod never sees the end of a connection that has moved. Its socket would reject the SYN of a later connection that the old
        owner masquerades with the same port, and the next measurement could count that as an outage."""
        for pod in self.lab.pods:
            if pod.process.alive:
                pod.process.signal(signal.SIGUSR1)

    def events(self, reason: str, ip: str) -> list[dict[str, Any]]:
        """Returns the events with this reason that name the IP. An event that was repeated is returned once for each occurrence."""
        service = next(name for name, ips in self.services.items() if ip in ips)
        named = re.compile(rf"(?<![\w.:]){re.escape(ip)}(?!\w)")
        return [e for e in self.lab.events(service) if e["reason"] == reason and named.search(e["message"])
                for _ in range(e.get("count") or 1)]

    def plugin(self, *args: str) -> str:
        """Returns the output of a command of the kubectl plugin, whatever its exit status."""
        return self.lab.sandbox.run([str(self.lab.build / "kubectl-metallb"), *args], netns=self.lab.cp.name,
                                    env={"KUBECONFIG": str(self.lab.kubeconfig)}, check=False).stdout

    def counted_moves(self) -> dict[tuple[str, ...], float]:
        """Returns the running speakers' move counters that are not 0, by (the speaker's node, from, to, cause)."""
        counts: dict[tuple[str, ...], float] = {}
        for node, speaker in self.lab.speakers.items():
            for series, value in self.lab.metrics(speaker).items() if speaker.alive and not speaker.paused else []:
                if series.startswith(MOVES_METRIC + "{") and value:
                    labels = dict(re.findall(r'(\w+)="([^"]*)"', series))
                    counts[node, labels["from"], labels["to"], labels["cause"]] = value
        return counts


class Labs:
    """Provides scenarios, one at a time. Consecutive scenarios share a lab if they ask for the same one, because a lab is slow to start."""

    def __init__(self) -> None:
        self.lab: Lab | None = None
        self.watch_s: float = 0  # see Scenario.watch_s
        self.pod_network = ""  # replaces Lab's default for new scenarios
        self.has_remote_client = False  # new scenarios also have a lingering client behind a router
        self._options: dict[str, Any] = {}
        self._scenario: Scenario | None = None

    def __enter__(self) -> Labs:
        return self

    def __exit__(self, *_: object) -> None:
        self.discard_lab()

    def discard_lab(self) -> None:
        """Ends the scenario and closes its lab, so that the next scenario gets a fresh one."""
        if self._scenario:
            self._scenario.reusable = False
        self.end_scenario()
        self._close_lab()

    def scenario(self, *args: str, default_failback: bool = False, **options: Any) -> Scenario:
        """Ends the previous scenario and returns a new one, in which no speaker runs yet. `args` are speaker arguments, and `options` are
        arguments for Lab. Unless `default_failback` is set, the failback delay is short, so that the cluster is soon at rest."""
        self.end_scenario()
        if self.pod_network:
            options["pod_network"] = self.pod_network
        if not self.lab or options != self._options:
            self._close_lab()
            self.lab, self._options = Lab(**options), options
            self._prepare(self.lab)
        self._scenario = Scenario(self.lab, [*([] if default_failback else [SHORT_FAILBACK]), *args])
        self._scenario.watch_s = self.watch_s
        if self.has_remote_client:
            lingering.add_remote_client(self.lab, self._scenario.undo)
            self._scenario.lingering_hosts.append(lingering.REMOTE)
        return self._scenario

    def end_scenario(self) -> None:
        """Kills the speakers and undoes the faults."""
        scenario, self._scenario = self._scenario, None
        if not scenario:
            return
        try:
            for speaker in scenario.lab.speakers.values():
                speaker.kill()
            scenario.undo.close()
        except BaseException:
            scenario.reusable = False
            raise
        finally:
            if not scenario.reusable:
                self._close_lab()
        if scenario.reusable:
            self._close_lab_if_behind(scenario)

    def _close_lab_if_behind(self, ended: Scenario) -> None:
        """After an outage, a kube-proxy hears from the API server only at the next TCP retransmission. Until then its node would not
        forward for the next scenario's Services, and the speakers would rightly move their IPs.

        After a longer outage, it retries each watch with a backoff of its own. Its rules show when it has the Services again, but not
        when it has their endpoints, so such a lab is never reused."""
        if ended.has_failed_watch():
            self._close_lab()
            return
        try:
            ended.wait_rules_removed()
        except Late:
            self._close_lab()

    @staticmethod
    def _prepare(lab: Lab) -> None:
        lab.prepare_programs()
        assert lab.controller
        lab.controller.start()
        lab.web = [lab.pod("web", len(lab.nodes))]
        lab.pool("pool", str(POOL4), str(POOL6))
        lab.advertisement("ad")
        lab.wait_for("the controller counts the pool", lambda: lab.pool_status("pool").get("availableIPv4"), 30)

    def _close_lab(self) -> None:
        if self.lab:
            self.lab.close()
        self.lab = None
