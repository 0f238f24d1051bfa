# SPDX-License-Identifier: Apache-2.0
"""The failover situations that the tests assert on and the benchmarks report. Each function sets up a scenario, injects one kind of fault
and returns what the client measured. `args` are extra speaker arguments. The scenario stays up until the next one starts."""

import collections
import random
import socket
import time
from collections.abc import Callable, Iterator
from typing import Any

from test.lab import failover, frames, lan, network
from test.lab.api import METALLB, STRATEGIC
from test.lab.capture import Capture
from test.lab.lab import NAMESPACE, Node
from test.lab.process import NotYet
from test.lab.programs import Program
from test.lab.scenario import SETTLE_S, Labs, Outcome, Scenario

METALLB_DETECTION_S = 5  # MetalLB notices a silent speaker after 5 to 7 s
FORWARDING_SETTLE_S = METALLB_DETECTION_S + 1  # the forwarding check only uses a Service whose endpoints have not changed recently
NOT_FORWARDING_S = 9  # an owner that does not forward loses its IPs within this time
OFF_LAN_S = 3  # the same for an owner that has left the IPs' LAN
FORWARDING_WINDOW_S = NOT_FORWARDING_S + 2.5
GOSSIP_PORT = 7946
FREEZE_S = 2
PAUSE_GAP_S = 30  # a node that goes down again within this time of a pause gets no wait

# ---- the owner keeps serving ----


def rolling_update(labs: Labs, nodes: int = 3) -> Outcome:
    """Replaces the speaker Pods one by one. The first, the second and the last node each own a Service."""
    s = labs.scenario(default_failback=True, **size(nodes))
    s.serve(s.owner, s.standby, s.backend)

    def update() -> None:
        for speaker in s.lab.speakers.values():
            speaker.replace_pod(gap=1)
            s.lab.wait_for(f"{speaker.name} is ready", lambda p=speaker: s.lab.program_ready(p), 30)
    return s.measure(update, 2, patience=3)


def size(nodes: int) -> dict[str, Any]:
    """Returns the Lab arguments for a cluster of this size, in a form that lets scenarios share the default lab."""
    return {} if nodes == 3 else {"nodes": nodes}


def speaker_restart(labs: Labs, stop: Callable[[Program], Any] = Program.crash, down: float = 2) -> Outcome:
    """The owner's speaker is stopped in one of the ways that programs.py lists, and starts again after `down` seconds."""
    s = labs.scenario()
    s.serve()
    speaker = s.lab.speakers[s.owner.name]

    def restart() -> None:
        stop(speaker)
        time.sleep(down)
        speaker.start()
        s.wait_ready(s.owner)
    return s.measure(restart, 2.5, patience=3)


def speaker_pause(labs: Labs, seconds: float) -> Outcome:
    s = labs.scenario()
    s.serve()
    speaker = s.lab.speakers[s.owner.name]

    def pause() -> None:
        speaker.pause()
        time.sleep(seconds)
        speaker.resume()
    return s.measure(pause, 2.5, patience=3)


def short_link_loss(labs: Labs) -> Outcome:
    s = labs.scenario()
    s.serve()
    return s.measure(lambda: lan.interrupt(s, s.owner, (0.5, 0)), 2, patience=3)


def freeze(s: Scenario, node: Node, seconds: float = FREEZE_S) -> None:
    """Stops the node as a hypervisor does for a snapshot: neither its speaker nor its kernel answers, and the carrier stays up."""
    speaker = s.lab.speakers[node.name]
    speaker.pause()
    try:
        lan.interrupt(s, node, (seconds, 0))
    finally:
        speaker.resume()


def first_pause(s: Scenario) -> Outcome:
    """The owner freezes, loses its IPs, and gets them back."""
    def pause() -> None:
        freeze(s, s.owner)
        s.wait_owner(s.owner)
    outcome = s.measure(pause, SETTLE_S)
    s.standby.exec("conntrack", "-F")  # the entries of moved connections would block their source ports
    return outcome


def second_pause(labs: Labs, seconds: float = FREEZE_S) -> Outcome:
    s = labs.scenario()
    s.serve()
    first_pause(s)
    time.sleep(PAUSE_GAP_S)
    return s.measure(lambda: freeze(s, s.owner, seconds), 3, patience=5)


def power_loss_after_pause(labs: Labs) -> Outcome:
    s = labs.scenario()
    s.serve()
    first_pause(s)
    time.sleep(PAUSE_GAP_S)
    return s.measure(lambda: s.power_off(s.owner), METALLB_DETECTION_S + 1.5)


def standby_cut_off(labs: Labs) -> Outcome:
    s = labs.scenario()
    s.serve()
    return s.measure(lambda: lan.interrupt(s, s.standby, *((down, 1.2) for down in (0.4, 0.7, 0.9, 1.2, 1.5))), 0.5, patience=3)


def slow_link(labs: Labs, delay: float) -> Outcome:
    """The owner's link suddenly delays each frame by `delay` seconds, in both directions. The onset is the critical moment, so it
    occurs four times."""
    s = labs.scenario()
    set_delay = lan.insert_relay(s, s.owner)
    s.serve()

    def slow_down() -> None:
        for _ in range(3):
            set_delay(delay)
            time.sleep(1)
            set_delay(0)
            time.sleep(0.53)
        set_delay(delay)
    return s.measure(slow_down, 4, patience=5)


def reboot_without_kube_proxy(labs: Labs) -> Outcome:
    s = labs.scenario()
    s.serve(settle=FORWARDING_SETTLE_S)
    return boot_without_kube_proxy(s)


def boot_without_kube_proxy(s: Scenario) -> Outcome:
    """The owner loses power, and boots without kube-proxy. start_kube_proxy() continues the scenario."""
    proxy = s.owner.kube_proxy
    assert proxy
    s.power_off(s.owner)
    proxy.kill()
    s.undo.callback(lambda: proxy.alive or proxy.start())
    s.owner.exec("nft", "flush", "ruleset")
    s.wait_owner(s.standby)
    time.sleep(SETTLE_S)
    return s.measure(lambda: s.power_on(s.owner), 7, patience=3)


def start_kube_proxy(s: Scenario) -> Outcome:
    def start() -> None:
        assert s.owner.kube_proxy
        s.owner.kube_proxy.start()
        s.wait_rules(s.owner)
        s.wait_owner(s.owner)
    return s.measure(start, 0.5)


# ---- the owner stops serving ----


def power_loss(labs: Labs, rounds: int, *args: str) -> Iterator[Outcome]:
    """The owner loses power, once for each round. Between the rounds it boots and takes its IPs back."""
    s = labs.scenario(*args)
    s.serve()

    def lose_power() -> None:
        s.power_off(s.owner)
        s.wait_owner(s.standby)
    for n in range(rounds):
        if n:
            s.power_on(s.owner)
            s.wait_owner(s.owner, timeout=60)
            s.standby.exec("conntrack", "-F")  # the entries of moved connections would block their source ports
            time.sleep(0.5 + random.random() / 4)  # vary the phase between the fault and the speakers' timers
        yield s.measure(lose_power, 0.3, interval=0.005, patience=0)


def shutdown(labs: Labs, notice: str = "none") -> Outcome:
    """The owner's speaker gets SIGTERM, and the node goes down when the speaker has exited. `notice` is what the Node object shows
    beforehand: "cordoned", "not-ready" (the kubelet's graceful node shutdown) or "none"."""
    s = labs.scenario()
    s.serve()
    api, path = s.lab.api, s.owner.path()

    def set_ready(status: str, reason: str, message: str) -> None:
        api.patch(f"{path}/status", {"status": {"conditions": [{"type": "Ready", "status": status, "reason": reason, "message": message}]}},
                  STRATEGIC)

    def shut_down() -> None:
        if notice == "cordoned":
            api.patch(path, {"spec": {"unschedulable": True}})
            s.undo.callback(api.patch, path, {"spec": {"unschedulable": None}})
        elif notice == "not-ready":
            set_ready("False", "KubeletNotReady", "node is shutting down")
            s.undo.callback(set_ready, "True", "KubeletReady", "")
        time.sleep(0.3)
        s.lab.speakers[s.owner.name].stop()
        s.power_off(s.owner)
    return s.measure(shut_down, 2.5)


def several_nodes_die(labs: Labs, dead: int, nodes: int) -> Outcome:
    """The owner and the next candidates, `dead` nodes in all, lose power together."""
    s = labs.scenario(**size(nodes))
    s.serve(settle=3)
    return s.measure(lambda: s.power_off(*s.order()[:dead]), 5)


def power_loss_behind_proxy(labs: Labs) -> Outcome:
    """The owner loses power, and the network keeps answering ARP and NDP for it."""
    s = labs.scenario()
    s.serve()
    lan.caching_fabric(s, dict.fromkeys([*s.ips, s.owner.ip, s.owner.ip6], s.owner.mac))
    return s.measure(lambda: s.power_off(s.owner), 4)


def power_loss_without_api(labs: Labs) -> Outcome:
    """The API server goes down and the standby's speaker restarts. 40 s later the owner loses power. The standby owns a second Service,
    so it restarts from a saved state that lacks the owner's IPs. Only the owner's IPs are returned."""
    s = labs.scenario(default_failback=True)
    s.serve(s.owner, s.standby, settle=3)
    s.reusable = False
    s.lab.apiserver.kill()
    s.lab.speakers[s.standby.name].kill()
    s.lab.speakers[s.standby.name].start()
    time.sleep(40)
    outcome = s.measure(lambda: s.power_off(s.owner), 3)
    return Outcome(s, {ip: outcome.ips[ip] for ip in s.ips[:2]})


def cluster_link_loss(labs: Labs, carrier: bool) -> Outcome:
    """The owner loses the link for the API server, gossip and Pod traffic, but keeps the link for the Services. With `carrier`, the switch
    port only stops forwarding."""
    s = labs.scenario(gossip_on_mgmt=True)
    lan.route_pods_over_mgmt(s)
    s.serve(settle=FORWARDING_SETTLE_S)
    port = f"{s.owner.name}-m"
    if carrier:
        return s.measure(lambda: lan.block_port(s, port), FORWARDING_WINDOW_S)
    return s.measure(lambda: s.shell(network.SWITCH, f"ip link set {port} down", undo=f"ip link set {port} up"), FORWARDING_WINDOW_S)


def cut_off_but_forwarding(labs: Labs, seconds: float) -> Outcome:
    """The owner loses gossip and the API server, and is measured for `seconds`. Client and Pod traffic use the other link."""
    s = labs.scenario(gossip_on_mgmt=True)
    s.serve()
    return s.measure(lambda: lan.block_port(s, f"{s.owner.name}-m"), seconds)


def carrier_loss(labs: Labs, more_interfaces: int = 0) -> Outcome:
    """The owner's cable to the Services' LAN is pulled. Gossip uses the management LAN."""
    s = labs.scenario(gossip_on_mgmt=True)
    for n in range(more_interfaces):
        s.shell(s.owner.name, f"ip link add net{n} type veth peer name {s.owner.name}-x{n} netns {network.SWITCH}; ip link set net{n} up; "
                f"ip -n {network.SWITCH} link set {s.owner.name}-x{n} up; ip addr add 192.168.{n}.1/24 dev net{n}; "
                f"ip addr add fd00:192:168:{n}::1/64 dev net{n} nodad", undo=f"ip link delete net{n}")
    s.serve()
    s.undo.callback(s.owner.plug)
    return s.measure(s.owner.unplug, 3)


def flapping_uplink(labs: Labs) -> Outcome:
    """The owner's link drops all frames for 2 s in every 4, six times. The carrier stays up."""
    s = labs.scenario(default_failback=True)
    s.serve()
    return s.measure(lambda: lan.interrupt(s, s.owner, *[(2, 2)] * 6), 0)


def exclude_label(labs: Labs) -> Outcome:
    s = labs.scenario()
    s.serve()
    return s.measure(lambda: s.label(s.owner, failover.EXCLUDE), 2)


def speaker_stays_down(labs: Labs, stop: Callable[[Program], Any], seconds: float, *args: str) -> Outcome:
    """The owner's speaker is stopped in one of the ways that programs.py lists, and does not return."""
    s = labs.scenario(*args)
    s.serve()
    return s.measure(lambda: stop(s.lab.speakers[s.owner.name]), seconds)


def set_in_advertisement(s: Scenario, field: str, value: object) -> None:
    """Sets a field in the spec of the L2Advertisement, and removes it when the scenario ends."""
    path = f"{METALLB}/namespaces/{NAMESPACE}/l2advertisements/ad"
    s.lab.api.patch(path, {"spec": {field: value}})
    s.undo.callback(s.lab.api.patch, path, {"spec": {field: None}})


def prefer(s: Scenario, node: Node) -> None:
    """Makes the L2Advertisement prefer the node."""
    set_in_advertisement(s, "preferredNodeSelectors",
                         [{"weight": 100, "preference": {"matchLabels": {"kubernetes.io/hostname": node.name}}}])


# ---- the owner's speaker runs, but its node does not forward ----


def flush_rules(s: Scenario) -> None:
    """Removes kube-proxy's rules, and pauses it, so that its periodic sync does not repair them."""
    proxy = s.owner.kube_proxy
    assert proxy
    s.undo.callback(proxy.start)
    s.undo.callback(proxy.kill)
    proxy.pause()
    s.shell(s.owner.name, "nft flush ruleset" if s.lab.proxy_mode == "nftables" else "iptables -t nat -F; ip6tables -t nat -F")


def disable_ipv4_forwarding(s: Scenario) -> None:
    s.shell(s.owner.name, "sysctl -w net.ipv4.ip_forward=0", undo="sysctl -w net.ipv4.ip_forward=1")


def disable_ipv6_forwarding(s: Scenario) -> None:
    s.shell(s.owner.name, "sysctl -w net.ipv6.conf.all.forwarding=0", undo="sysctl -w net.ipv6.conf.all.forwarding=1")


def remove_vlan(s: Scenario) -> None:
    lan.block_port(s, s.owner.name)


def unplug_bridge_uplink(s: Scenario) -> None:
    s.owner.unplug()


def close_firewall(s: Scenario) -> None:
    """Drops all but established connections, as firewalld does while it reloads. The lab reads the metrics on the loopback interface."""
    chains = "".join(f"add chain inet closed {hook} {{ type filter hook {hook} priority 0; policy drop; }}; "
                     f"add rule inet closed {hook} ct state established,related accept; " for hook in ("input", "forward", "output"))
    s.shell(s.owner.name, f"nft 'add table inet closed; {chains} add rule inet closed input iif lo accept; "
                          "add rule inet closed output oif lo accept'", undo="nft add table inet closed; nft delete table inet closed")


# Each fault, and the limit for its outage.
FORWARDING_FAULTS = {flush_rules: NOT_FORWARDING_S, disable_ipv4_forwarding: NOT_FORWARDING_S, disable_ipv6_forwarding: NOT_FORWARDING_S,
                     close_firewall: NOT_FORWARDING_S, remove_vlan: OFF_LAN_S, unplug_bridge_uplink: OFF_LAN_S}


def forwarding_fault(labs: Labs, fault: Callable[[Scenario], None], *args: str, proxy_mode: str = "nftables", nodes: int = 3,
                     rest: float = FORWARDING_SETTLE_S) -> Outcome:
    """Injects a fault, such as one of FORWARDING_FAULTS, after `rest` seconds. Gossip uses the management LAN, so the speakers stay in
    contact."""
    s = labs.scenario(*args, gossip_on_mgmt=True, proxy_mode=proxy_mode, nodes=nodes)
    if fault is unplug_bridge_uplink:
        lan.put_on_bridge(s, s.owner)
    s.serve(settle=rest)
    return s.measure(lambda: fault(s), FORWARDING_WINDOW_S)


def firewall_reload(labs: Labs, rest: float = FORWARDING_SETTLE_S) -> Outcome:
    """After `rest` seconds, the owner's firewall is closed for 3 s."""
    def reload(s: Scenario) -> None:
        close_firewall(s)
        time.sleep(3)
        s.shell(s.owner.name, "nft delete table inet closed")
    return forwarding_fault(labs, reload, rest=rest)


def flushed_rules_with_policy_local(labs: Labs) -> Outcome:
    s = labs.scenario(gossip_on_mgmt=True, proxy_mode="nftables", nodes=3)
    s.use_local_pods(*s.lab.nodes)
    s.serve(settle=FORWARDING_SETTLE_S)
    return s.measure(lambda: flush_rules(s), FORWARDING_WINDOW_S)


def all_pods_dead(labs: Labs, verdict: str, proxy_mode: str = "nftables") -> Outcome:
    """The only Pod stops serving, but stays in the EndpointSlice. `verdict` is what happens to a SYN: "drop" or "reject with tcp reset"."""
    s = labs.scenario(gossip_on_mgmt=True, proxy_mode=proxy_mode, nodes=3)
    s.serve(settle=FORWARDING_SETTLE_S)
    return s.measure(lambda: filter_input(s, s.backend.name, f"tcp dport {s.lab.web[0].port} {verdict}"), FORWARDING_WINDOW_S)


def filter_input(s: Scenario, host: str, *rules: str) -> None:
    s.shell(host, "nft 'add table inet fault; add chain inet fault in { type filter hook input priority 0; }; "
            + "".join(f"add rule inet fault in {rule}; " for rule in rules) + "'", undo="nft delete table inet fault")


# ---- the speakers cannot hear each other ----


def handover_on_isolated_ports(labs: Labs) -> Outcome:
    """The nodes reach the client but not each other on the Services' LAN (a private VLAN). The owner gets the exclude label."""
    s = labs.scenario(gossip_on_mgmt=True)
    lan.route_pods_over_mgmt(s)
    for node in s.lab.nodes:
        s.shell(network.SWITCH, f"bridge link set dev {node.name} isolated on", undo=f"bridge link set dev {node.name} isolated off")
    s.serve(settle=FORWARDING_SETTLE_S)
    return s.measure(lambda: s.label(s.owner, failover.EXCLUDE), 5)


def power_loss_without_gossip(labs: Labs, drop_probes: bool = False) -> Outcome:
    """The gossip port is closed on all nodes, each link has 1 ms of delay, and the owner of 16 IPs loses power. With `drop_probes`, the
    switch drops ARP probes and their NDP counterpart."""
    s = labs.scenario()
    lab = s.lab
    for node in lab.nodes:
        s.undo.callback(failover.cut_gossip(node, "in", "out"))
        lan.insert_relay(s, node, drop_probes)(0.001)
    failover.restart_speakers(lab, s.args, [s.owner])  # the other speakers start later, so that one node owns all IPs
    s.add_services(*[s.owner] * 8)
    for node in lab.nodes[1:]:
        lab.speakers[node.name].start()
    for speaker in lab.speakers.values():
        lab.wait_for(f"{speaker.name} is ready", lambda p=speaker: lab.program_ready(p), 30)
    time.sleep(5)
    return s.measure(lambda: s.power_off(s.owner), 10, connect=False, interval=0.05)


# ---- first use of an IP ----


def first_use(labs: Labs, prepare: Callable[[Scenario], Any], seconds: float) -> Outcome:
    """Calls `prepare`, which can read the future IPs from the scenario, and then creates the Service. Times count from the creation."""
    s = labs.scenario()
    s.start_speakers()
    time.sleep(SETTLE_S)
    name = s.reserve()
    prepare(s)
    return s.measure(lambda: s.create(name), seconds, connect=False)


def cut_owner_from_api(s: Scenario) -> None:
    s.undo.callback(failover.block_api_responses(s.owner))


def stale_entry(s: Scenario) -> None:
    lan.caching_fabric(s, dict.fromkeys(s.ips, "02:00:de:ad:00:01"))


def proxy_arp_gateway(s: Scenario) -> None:
    lan.proxy_arp_router(s, s.lab.cp)  # the nodes' default gateway


def proxy_arp_host(s: Scenario) -> None:
    lan.proxy_arp_router(s, lan.add_host(s))


def real_host(s: Scenario) -> network.Host:
    """Adds a host that has the scenario's IPs."""
    host = lan.add_host(s)
    lan.add_addresses(s, host, *s.ips)
    return host


def firewalled_host(s: Scenario) -> None:
    """Adds a host that has the scenario's IPs and drops all IP traffic except NDP."""
    filter_input(s, real_host(s).name, "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept", "drop")


def changes_after_yielding(labs: Labs) -> Outcome:
    """Another host claims the IPs until the owner yields them. Then several changes make the speakers evaluate their IPs again."""
    s = labs.scenario("--conflict-probe=off", "--conflict-policy=yield")
    s.serve()
    lab, (ip4, ip6) = s.lab, s.ips
    host = real_host(s)
    with frames.RawSocket(lab.sandbox, host) as link:
        def yielded() -> bool | NotYet:
            link.send(frames.arp(host.mac, ip4, ip4))
            link.send(frames.advertisement(host.mac, ip6, ip6))
            macs = {*lab.client.who_has(ip, 0.1) for ip in s.ips}
            return macs == {host.mac} or NotYet(macs)
        lab.wait_for("only the other host answers", yielded, 10)

    def change() -> None:
        s.label(s.standby, "example.com/rack", "a")
        lab.api.patch(f"/api/v1/namespaces/default/services/{next(iter(s.services))}", {"metadata": {"labels": {"changed": "yes"}}})
        s.create(s.reserve())
        time.sleep(1)
        s.label(s.backend, failover.EXCLUDE)
        time.sleep(1)
        lab.speakers[s.backend.name].restart()
    return s.measure(change, 3, connect=False)


# ---- traffic at rest, and replayed traffic ----


def record(s: Scenario, bpf_filter: str, during: Callable[[], Any]) -> list[tuple[float, bytes]]:
    """Returns the time and content of the matching frames that cross the switch while `during` runs."""
    capture = Capture(s.lab, network.Host(network.SWITCH, 0), "br0", bpf_filter)
    during()
    capture.stop()
    return capture.timed_frames()


def packets_at_rest(labs: Labs, services: int) -> tuple[dict[str, float], dict[str, float]]:
    """Returns the packets per second between the owner and the standby by sender and protocol, first without Services and then with
    `services` of them. Their broadcasts count too.

    The periodic announcements and the self-test are off, because they have their own rate per IP. A TCP connection of memberlist counts as
    one packet, because a push/pull comes every 30 s and would otherwise distort the one measurement that it falls into."""
    s = labs.scenario("--refresh-interval=0", "--self-test-interval=0")
    a, b, seconds = s.owner.mac, s.standby.mac, 8
    of_both = f"(ether host {a} and ether host {b}) or (ether multicast and (ether src {a} or ether src {b}))"
    rest_of_connection = f"ip and tcp port {GOSSIP_PORT} and tcp[tcpflags] != tcp-syn"

    def rate() -> dict[str, float]:
        seen = record(s, f"({of_both}) and not ({rest_of_connection})", lambda: time.sleep(seconds + 0.5))
        now = time.time()
        counts = collections.Counter(f"{s.lab.node_of_mac(frames.mac_text(f[6:12])).name} type {f[12:14].hex()}/{frames.transport(f)[0]}"
                                     for at, f in seen if now - seconds - 0.25 <= at < now - 0.25)
        return {kind: n / seconds for kind, n in sorted(counts.items())}
    s.start_speakers()
    time.sleep(2)
    idle = rate()
    s.add_services(*[s.owner] * services)
    time.sleep(6)  # a new IP is announced repeatedly for 5 s
    return idle, rate()


def replay(s: Scenario, recorded: list[tuple[float, bytes]], rate: float = 200) -> None:
    """Sends the frames again and again from another host, `rate` a second, until the scenario ends."""
    assert recorded, "there are no frames to replay"
    copies = [frames.with_checksum(frame) for _, frame in recorded if len(frame) <= 1514]
    started, sent = time.monotonic(), 0

    def due(_: list[bytes]) -> list[bytes]:
        nonlocal sent
        first, sent = sent, int((time.monotonic() - started) * rate)
        return [copies[n % len(copies)] for n in range(first, sent)]
    lan.run_device(s, lan.add_host(s, spoofs=True), due, 0.01)


def replayed_handovers(labs: Labs) -> Outcome:
    """Records the gossip of a handover, a failback and a restart, and replays it to the healthy cluster."""
    s = labs.scenario()
    s.serve()

    def hand_over_and_back() -> None:
        s.label(s.owner, failover.EXCLUDE)
        s.wait_owner(s.standby)
        s.label(s.owner, failover.EXCLUDE, None)
        s.wait_owner(s.owner)
        s.lab.speakers[s.owner.name].restart()
        s.lab.wait_for("the speaker is ready", lambda: s.lab.program_ready(s.lab.speakers[s.owner.name]), 30)
        time.sleep(SETTLE_S)
        s.wait_owner(s.owner)
    recorded = record(s, f"udp port {GOSSIP_PORT}", hand_over_and_back)
    time.sleep(1)
    return s.measure(lambda: replay(s, recorded), max(4, len(recorded) / 100), patience=3)


def power_loss_with_replay(labs: Labs) -> Outcome:
    """The owner loses power, while another host replays all that the owner had sent to the other nodes."""
    s = labs.scenario()
    s.serve()
    peers = " or ".join(f"ether dst {n.mac}" for n in s.lab.nodes[1:])
    replay(s, record(s, f"ether src {s.owner.mac} and ({peers})", lambda: time.sleep(3)))
    return s.measure(lambda: s.power_off(s.owner), 3)


def flushed_rules_with_forged_replies(labs: Labs) -> Outcome:
    """The owner's rules are flushed, while another host sends SYN-ACKs from the owner's MAC: copies of earlier replies to the forwarding
    check, and copies with other acknowledgment numbers."""
    s = labs.scenario()
    s.serve(settle=FORWARDING_SETTLE_S - 3)
    sources = " or ".join(f"src host {ip}" for ip in s.ips)
    recorded = record(s, f"ether src {s.owner.mac} and tcp and ({sources})", lambda: time.sleep(3))
    for at, frame in list(recorded):
        protocol, start = frames.transport(frame)
        assert protocol == socket.IPPROTO_TCP
        number = int.from_bytes(frame[start + 8:start + 12], "big")
        recorded += [(at, frame[:start + 8] + ((number + step) % 2**32).to_bytes(4, "big") + frame[start + 12:]) for step in range(1, 9)]
    replay(s, recorded)
    return s.measure(lambda: flush_rules(s), FORWARDING_WINDOW_S)
