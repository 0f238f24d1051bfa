# SPDX-License-Identifier: Apache-2.0
"""`make demo`: narrates the life of a Service, from <pending> through allocation, announcement, an upgrade and failover to deletion.
A second Service then skips an IP that another host uses, and a third is announced to a router by BGP.

Nothing is simulated: the demo uses a real API server, nodes (network namespaces) with a real kube-proxy, the controller and speakers as
manifests/metallb.yaml installs them, and a client outside the cluster."""

import argparse
import json
import re
import sys
import time

from test.lab import network, root
from test.lab.client_traffic import EstablishedConnections, TcpProber
from test.lab.election import winner
from test.lab.failover import Observer
from test.lab.lab import NAMESPACE, Lab, Node
from test.lab.routers import NODE_ASN, new_router
from test.lab.sandbox import PREFIX, SandboxError, end_run, init_pid_of, runs_dir

POOL = """\
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: primary
  namespace: metallb-system
spec:
  addresses:
    - "10.4.11.0 - 10.4.15.254"
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata:
  name: primary
  namespace: metallb-system
spec:
  ipAddressPools:
    - primary
  interfaces:
    - eth0
"""
BGP = """\
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {{name: routed, namespace: metallb-system}}
spec: {{addresses: [10.32.0.1-10.32.0.254], autoAssign: false}}
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {{name: router, namespace: metallb-system}}
spec: {{myASN: {asn}, peerASN: {router.asn}, peerAddress: {router.ip}}}
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata: {{name: routed, namespace: metallb-system}}
spec: {{ipAddressPools: [routed]}}
"""
BGP_CONNECTIONS = 300
FAILBACK_S = 2


class Narrator:
    """Prints the demo's progress with the elapsed time."""

    def __init__(self) -> None:
        self.started = time.monotonic()

    def report(self, text: str) -> None:
        first, *rest = text.split("\n")
        print(f"{time.monotonic() - self.started:5.1f} s  {first}")
        for line in rest:
            print(f"         {line}")
        sys.stdout.flush()

    def show(self, command: str, output: str, limit: int = 12) -> None:
        print(f"           $ {command}")
        for line in output.rstrip().splitlines()[:limit]:
            print(f"           {line}")
        sys.stdout.flush()

    def heading(self, text: str) -> None:
        print(f"\n         {text}\n")


def took(started: float) -> str:
    seconds = time.monotonic() - started
    return f"{seconds * 1000:.0f} ms" if seconds < 1 else f"{seconds:.1f} s"


def kubectl(narrator: Narrator, lab: Lab, *args: str) -> None:
    narrator.show("kubectl " + " ".join(args), lab.kubectl(*args))


def start_programs(narrator: Narrator, lab: Lab) -> None:
    names = ", ".join(n.name for n in lab.nodes)
    narrator.report(f"The cluster is running: etcd, kube-apiserver, and {names} with kube-proxy.\n"
                    f"Each node is a network namespace. A bridge connects the nodes to a client outside the cluster, {network.CLIENT.ip}.\n"
                    "A second interface on each node carries the cluster's own traffic.\n"
                    "manifests/metallb.yaml has been applied with kubectl.")
    started = time.monotonic()
    lab.start_programs([f"--failback-delay={FAILBACK_S}"])
    narrator.report(f"The controller and one speaker on each node are ready after {took(started)}.")


def step_pending(narrator: Narrator, lab: Lab) -> None:
    narrator.heading("1. Without an IP address pool, a LoadBalancer Service stays pending")
    lab.service("web", [lab.pod(f"web-{n}", n) for n in (1, 2, 3)])
    narrator.report("The Service web selects three web servers, one on each node:")
    kubectl(narrator, lab, "get", "service", "web")


def step_allocate(narrator: Narrator, lab: Lab) -> str:
    narrator.heading("2. Create an IPAddressPool and an L2Advertisement")
    print("\n".join("           " + line for line in POOL.rstrip().split("\n")))
    started = time.monotonic()
    out = lab.apply(POOL)
    narrator.show("kubectl apply -f pool.yaml", out)
    ip = lab.wait_address("web")
    narrator.report(f"The controller assigned the external IP {ip}, {took(started)} after kubectl apply started.")
    kubectl(narrator, lab, "get", "service", "web")
    lab.wait_for("the Service has an event", lambda: lab.events("web"))
    kubectl(narrator, lab, "get", "events", "--field-selector", "involvedObject.name=web")
    lab.wait_for("the pool's status counts the address", lambda: lab.pool_status("primary").get("assignedIPv4") == 1)
    narrator.report("The pool has 1,279 IPs, and one is now assigned:")
    kubectl(narrator, lab, "get", "ipaddresspools", "-n", NAMESPACE)
    return ip


def step_announce(narrator: Narrator, lab: Lab, ip: str) -> None:
    narrator.heading("3. The client sends an ARP request for the IP")
    mac = lab.client.wait_owner(ip, tails=lab.tails)
    node = lab.node_of_mac(mac)
    narrator.show(f"arping -c 2 -I eth0 {ip}        (on the client)", lab.client.arping(ip, 2))
    narrator.report(f"Exactly one node replies: {node.name} ({mac}). Its speaker logs the announcement:")
    speaker = lab.speakers[node.name]
    line = lab.wait_for(f"{speaker.name} logs what it announces",
                        lambda: speaker.lines(msg=lambda m: "announcing" in m, ips=lambda i: ip in i))[-1]
    narrator.show(f"grep announcing logs/{speaker.name}.log", json.dumps(line))


def step_connect(narrator: Narrator, lab: Lab, ip: str) -> None:
    narrator.heading("4. The client connects to the Service")
    lab.wait_for("curl reaches a pod", lambda: lab.client.tcp(ip))
    answers = [lab.client.curl(ip) for _ in range(3)]
    narrator.show(f"curl http://{ip}/        (on the client, three times)", "".join(a or "no answer\n" for a in answers))
    narrator.report("On the announcing node, kube-proxy spreads the connections over the Pods of all nodes.")


def step_ipv6(narrator: Narrator, lab: Lab, ip: str) -> str:
    narrator.heading("5. IPv6 works the same way, with NDP instead of ARP")
    owner = lab.node_of_mac(lab.client.wait_owner(ip, tails=lab.tails)).name
    names = [n.name for n in lab.nodes]
    ip6 = next(a for a in (f"fd00:10:4:0:cafe::{n:x}" for n in range(1, 100)) if winner(names, a) == owner)
    lab.pool("primary-v6", "fd00:10:4:0:cafe::/112")
    lab.advertisement("primary-v6", ipAddressPools=["primary-v6"], interfaces=["eth0"])
    lab.service("web6", lab.pods, annotations={"metallb.io/loadBalancerIPs": ip6}, ipFamilies=["IPv6"], ipFamilyPolicy="SingleStack")
    assert lab.wait_address("web6") == ip6
    kubectl(narrator, lab, "get", "service", "web6")
    macs = lab.wait_for(f"a node replies for {ip6}", lambda: lab.client.solicit(ip6))
    lab.wait_for("curl reaches a pod", lambda: lab.client.tcp(ip6))
    narrator.show(f"curl http://[{ip6}]/        (on the client)", lab.client.curl(ip6) or "no answer")
    narrator.show(f"ip -6 neigh show to {ip6}        (on the client)",
                  lab.client.run("ip", "-6", "neigh", "show", "to", ip6, "dev", "eth0").stdout)
    narrator.report(
        f"The client's kernel learned the MAC address of {lab.node_of_mac(macs[0]).name}. The demo requested an IPv6 address for which\n"
        "the same node is elected, so that both IPs move together in the next steps.")
    return ip6


def wait_takeover(lab: Lab, ip: str, node: Node | None, other_than: Node | None = None) -> Node:
    """Waits until exactly one node replies: `node` if given, and never `other_than`. Returns that node."""
    def sole_owner() -> Node | None:
        owners = [lab.node_of_mac(m) for m in set(lab.client.who_has(ip))]
        return owners[0] if len(owners) == 1 and owners[0] is not other_than and node in (None, owners[0]) else None
    return lab.wait_for(f"{node.name if node else 'another node'} answers", sole_owner, 30)


class Clients:
    """One client per IP family, each opening a new connection every 20 ms."""

    def __init__(self, lab: Lab, ips: list[str]) -> None:
        self._probers = {f"IPv{6 if ':' in ip else 4}": TcpProber(lab.sandbox, ip) for ip in ips}
        self._since = 0.0
        time.sleep(0.5)

    def impact(self) -> str:
        """Describes the lost connections and the longest outage since the previous call."""
        time.sleep(0.5)
        lines = []
        for family, k in self._probers.items():
            lost = sum(t >= self._since for t in k.failed)
            lines.append(f"{family}: {lost or 'no'} connection{'' if lost == 1 else 's'} lost; "
                         f"the longest gap between successful connections was {k.outage(self._since) * 1000:.0f} ms")
        self._since = time.perf_counter()
        return "\n".join(lines)

    def assert_no_loss(self) -> str:
        text = self.impact()
        assert text.count("no connections lost") == len(self._probers), f"connections were lost when a node came back:\n{text}"
        return text

    def stop(self) -> None:
        for k in self._probers.values():
            k.stop()


def step_upgrade(narrator: Narrator, lab: Lab, ips: list[str], node: Node) -> None:
    narrator.heading("6. The speakers are upgraded while connections are open")
    observer = Observer(lab, *ips)
    connections = [EstablishedConnections(lab.sandbox, ip, 1) for ip in ips]
    narrator.report("The client opens one TCP connection to each IP and keeps sending requests on it.\n"
                    "The speaker Pods are replaced one at a time, as in a rolling update:")
    for name, speaker in lab.speakers.items():
        old = speaker.pod_name
        speaker.replace_pod(gap=1)
        lab.wait_for(f"{speaker.name} is ready", lambda s=speaker: lab.program_ready(s), 30)
        narrator.report(f"{name}: Pod {speaker.pod_name} has replaced {old}.")
    time.sleep(FAILBACK_S + 0.5)  # a move back to a restarted speaker would have happened by now
    seen = list(observer.stop().values())
    broken = sum(c.stop(timeout=3) + c.resets for c in connections)
    moves = sum(ip["moves"] for ip in seen)
    assert broken == moves == 0, f"the upgrade broke {broken} connections and moved an IP {moves} times"
    narrator.report(f"Both connections survived, and both IPs stayed on {node.name}. While its speaker was down, the node kept\n"
                    "forwarding, and the standby answered ARP and NDP requests on its behalf.\n"
                    f"The longest time without a reply was {max(ip['longest_silence_ms'] for ip in seen):.0f} ms.")


def remove_endpoints_on(lab: Lab, node: Node) -> None:
    """Removes the node's Pod from the Services, so that the measured outage excludes traffic that kube-proxy sends to a dead Pod."""
    rest, own = [p for p in lab.pods if p.node is not node], next(p for p in lab.pods if p.node is node)
    for service, family, ip in (("web", 4, own.ip), ("web6", 6, own.ip6)):
        lab.api.patch(f"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/{service}-v{family}",
                      {"endpoints": lab.endpoint_slice_object(service, rest, family=family)["endpoints"]})
        gone = re.compile(rf"goto endpoint-\S+__{re.escape(ip)}/")
        for n in lab.nodes:  # wait for kube-proxy on every node
            lab.wait_for(f"{n.name} has removed the endpoint", lambda n=n, g=gone: not g.search(n.exec("nft", "list", "ruleset")))


def step_power_loss(narrator: Narrator, lab: Lab, ips: list[str], node: Node) -> None:
    narrator.heading("7. The announcing node loses power")
    remove_endpoints_on(lab, node)
    clients = Clients(lab, ips)
    narrator.report(f"The web server on {node.name} was removed from the Services, so that only the failover is measured.\n"
                    "The client opens a new IPv4 and a new IPv6 connection every 20 ms. Now all interfaces of the node go down,\n"
                    "and its speaker is killed:")
    lab.speakers[node.name].pause()  # or it would see its first link go down, and hand over through the second
    node.power_off()
    successor = wait_takeover(lab, ips[0], None, other_than=node)
    speaker = lab.speakers[successor.name]
    line = lab.wait_for(f"{speaker.name} logs it", lambda: speaker.lines(event="serviceAnnounced", ip=ips[0]))[-1]
    narrator.show(f"grep announcing logs/{speaker.name}.log", json.dumps(line))
    narrator.report(f"{successor.name} has taken over. It waited for --failover-time-ms (800 by default) first, because a move resets\n"
                    f"all open connections. The outage, measured on the client:\n{clients.impact()}")
    started = time.monotonic()
    node.power_on()
    wait_takeover(lab, ips[0], node)
    impact = clients.assert_no_loss()
    narrator.report(f"The node is back. Its new speaker waited {FAILBACK_S} s (--failback-delay, 30 by default) and took both IPs back\n"
                    f"{took(started)} after it started, without an outage:\n{impact}")
    clients.stop()


def step_link_down(narrator: Narrator, lab: Lab, ips: list[str], node: Node) -> None:
    narrator.heading("8. The announcing node keeps running, but loses its network link to the client")
    clients = Clients(lab, ips)
    narrator.show(f"ip link set {node.name} down        (on the switch)", "")
    node.unplug()
    successor = wait_takeover(lab, ips[0], None, other_than=node)
    narrator.show(f"arping -c 2 -I eth0 {ips[0]}        (on the client)", lab.client.arping(ips[0], 2))
    narrator.report(
        f"{successor.name} has taken over. {node.name} waited for --failover-time-ms, because a link often returns at once, and then\n"
        f"reported the failure over its second interface.\n{clients.impact()}")
    started = time.monotonic()
    node.plug()
    wait_takeover(lab, ips[0], node)
    waited = took(started)
    impact = clients.assert_no_loss()
    narrator.report(
        f"The link has stayed up, so the node took both IPs back after {waited}, without an outage:\n{impact}")
    clients.stop()


def step_nic_removed(narrator: Narrator, lab: Lab, ips: list[str], node: Node) -> None:
    narrator.heading("9. The network interface is removed, then added again")
    speaker = lab.speakers[node.name]
    pid = speaker.pid
    clients = Clients(lab, ips)
    narrator.show(f"ip link delete eth0        (on {node.name})", "")
    node.remove_link()
    successor = wait_takeover(lab, ips[0], None, other_than=node)
    narrator.report(f"{successor.name} has taken over.\n{clients.impact()}")
    started = time.monotonic()
    node.add_link()
    wait_takeover(lab, ips[0], node)
    assert speaker.alive and speaker.pid == pid
    impact = clients.assert_no_loss()
    narrator.report(f"The speaker detected the new interface without a restart. It waited longer, because this was the second link\n"
                    f"failure, and took both IPs back after {took(started)}, without an outage:\n{impact}")
    clients.stop()
    lab.delete_service("web6")


def step_delete(narrator: Narrator, lab: Lab, ip: str) -> None:
    narrator.heading("10. Delete the Service")
    started = time.monotonic()
    narrator.show("kubectl delete service web", lab.kubectl("delete", "service", "web"))
    lab.client.wait_silence(ip, tails=lab.tails)
    silent = took(started)
    lab.delete_endpoint_slices("web")  # in a full cluster kube-controller-manager does this
    lab.wait_for("the pool has the address back", lambda: lab.pool_status("primary").get("assignedIPv4") == 0)
    narrator.report(f"After {silent}, no node replies for {ip}, and the IP is back in the pool:")
    narrator.show(f"arping -c 2 -I eth0 {ip}        (on the client)", lab.client.arping(ip, 2))
    kubectl(narrator, lab, "get", "ipaddresspools", "-n", NAMESPACE)


def step_conflict(narrator: Narrator, lab: Lab, taken: str) -> None:
    narrator.heading("11. A printer now uses the first IP of the pool")
    printer = network.Host("printer", 200)
    lab.sandbox.run(["sh", "-es"], input="\n".join(network.host_commands(printer, [], False)) + "\n")
    lab.sandbox.run(["ip", "addr", "add", f"{taken}/20", "dev", "eth0"], netns=printer.name)
    narrator.show(f"arping -c 2 -I eth0 {taken}        (on the client)", lab.client.arping(taken, 2))
    started = time.monotonic()
    lab.service("shop", lab.pods)
    ip = lab.wait_for("the Service has another IP", lambda: [a for a in lab.addresses("shop") if a != taken])[0]
    lab.client.wait_owner(ip, tails=lab.tails)
    narrator.report(f"The new Service shop got {taken} first. A speaker probed that IP before announcing it, and the printer replied.\n"
                    f"The controller then assigned {ip}, which is announced {took(started)} after the Service was created:")
    kubectl(narrator, lab, "get", "service", "shop")
    lab.wait_for("the Service has the event", lambda: any(e["reason"] == "AddressInUse" for e in lab.events("shop")))
    kubectl(narrator, lab, "get", "events", "--field-selector", "reason=AddressInUse")
    lab.delete_service("shop")


def step_bgp(narrator: Narrator, lab: Lab) -> None:
    narrator.heading("12. With BGP, a router spreads the connections over all nodes")
    router = new_router(lab, "bird", "router")
    router.configure()
    narrator.report(f"A router that runs BIRD has joined the network as {router.ip}. A second client is behind it.")
    objects = BGP.format(asn=NODE_ASN, router=router)
    narrator.show("cat bgp.yaml", objects, limit=20)
    narrator.show("kubectl apply -f bgp.yaml", lab.apply(objects))
    router.wait_established()
    started = time.monotonic()
    lab.service("routed", lab.pods, annotations={"metallb.io/address-pool": "routed"}, externalTrafficPolicy="Local")
    ip = lab.wait_address("routed")
    router.wait_next_hops(ip)
    narrator.report(f"A new Service got {ip}. After {took(started)}, the router has a route through each node:")
    narrator.show(f"ip route show {ip}        (on the router)", router.exec("ip", "route", "show", ip).expandtabs(4))
    router.wait_reachable(ip)
    served = router.connections(ip, BGP_CONNECTIONS)
    assert set(served) == {pod.name for pod in lab.pods}, f"the connections did not reach all Pods: {served}"
    narrator.report(f"Its client opened {BGP_CONNECTIONS} connections. With externalTrafficPolicy: Local, each node used its own Pod:\n"
                    + "\n".join(f"{pod.node.name} received {served[pod.name]} connections" for pod in lab.pods))


def keep(narrator: Narrator, lab: Lab) -> None:
    lab.service("web", lab.pods)
    ip = lab.wait_address("web")
    text = lab.keep()
    narrator.heading("The cluster keeps running, and the Service web has been created again")
    print(text.replace("ADDRESS", ip))


def run_demo(keep_running: bool) -> None:
    narrator = Narrator()
    narrator.report("Starting a Kubernetes control plane, three nodes and a client on this machine ...")
    lab = Lab(gossip_on_mgmt=True)
    try:
        start_programs(narrator, lab)
        step_pending(narrator, lab)
        ip = step_allocate(narrator, lab)
        step_announce(narrator, lab, ip)
        step_connect(narrator, lab, ip)
        ips = [ip, step_ipv6(narrator, lab, ip)]
        node = lab.node_of_mac(lab.client.wait_owner(ip, tails=lab.tails))
        for step in (step_upgrade, step_power_loss, step_link_down, step_nic_removed):
            step(narrator, lab, ips, node)
        step_delete(narrator, lab, ip)
        step_conflict(narrator, lab, ip)
        step_bgp(narrator, lab)
        if keep_running:
            keep(narrator, lab)
            return
    except BaseException:
        lab.close()
        raise
    started = time.monotonic()
    lab.close()
    print()
    narrator.report(f"The cluster has been deleted ({took(started)}). `make demo KEEP=1` leaves it running.")


def end_kept_run(run_id: str) -> int:
    run_dir = runs_dir() / (PREFIX + run_id)
    if not run_id.isalnum() or not run_dir.is_dir():
        running = [p.name.removeprefix(PREFIX) for p in runs_dir().glob(PREFIX + "*") if init_pid_of(p)]
        print(f"demo: no cluster has the ID {run_id}" + (f". Running: {' '.join(running)}" if running else ""), file=sys.stderr)
        return 1
    end_run(run_dir)
    print(f"Cluster {run_id} has been deleted.")
    return 0


def main() -> int:
    ap = argparse.ArgumentParser(prog="demo", description="Shows IP assignment, failover and BGP on a local cluster, step by step.")
    ap.add_argument("--keep", action="store_true", help="leave the cluster running, and print how to use and delete it")
    ap.add_argument("--end", metavar="ID", help="delete a cluster that --keep left running")
    a = ap.parse_args()
    if a.end:
        return end_kept_run(a.end)
    root.ensure("test.lab.demo")
    try:
        run_demo(a.keep)
    except (AssertionError, RuntimeError, SandboxError) as e:
        print(f"\ndemo: {e}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("\ndemo: interrupted. The cluster has been deleted.", file=sys.stderr)
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
