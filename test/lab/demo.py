# SPDX-License-Identifier: Apache-2.0
"""`make demo`: the whole way of a Service, from <pending> to an answer on the wire and back, told as it happens.

Nothing is acted: a real API server, real nodes with a real kube-proxy (each a network namespace), the two programs of
this project as manifests/metallb.yaml installs them, and a client that knows nothing of Kubernetes.
"""
from __future__ import annotations

import argparse
import json
import re
import sys
import time

from test.lab import network, root
from test.lab.client_traffic import Knocks
from test.lab.election import winner
from test.lab.lab import NAMESPACE, Lab, Node
from test.lab.sandbox import PREFIX, BoxError, end_run, init_of, runs_folder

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
FAILBACK_S = 2


class Story:
    """Prints what happens, with the time since the beginning."""

    def __init__(self) -> None:
        self.begun = time.monotonic()

    def say(self, text: str) -> None:
        first, *rest = text.split("\n")
        print(f"{time.monotonic() - self.begun:5.1f} s  {first}")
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


def took(begun: float) -> str:
    seconds = time.monotonic() - begun
    return f"{seconds * 1000:.0f} ms" if seconds < 1 else f"{seconds:.1f} s"


def kubectl(story: Story, lab: Lab, *args: str) -> None:
    story.show("kubectl " + " ".join(args), lab.kubectl(*args))


def begin(story: Story, lab: Lab) -> None:
    names = ", ".join(n.name for n in lab.nodes)
    story.say(f"The control plane is up (etcd, kube-apiserver), with {names}, and a kube-proxy on each.\n"
              f"Each node is a network namespace on one bridge; beside them is a client, {network.CLIENT.ip},\n"
              "that knows nothing of Kubernetes. A second link of the nodes carries their own traffic.\n"
              "manifests/metallb.yaml is installed with kubectl.")
    begun = time.monotonic()
    lab.start_programs([f"--failback-delay={FAILBACK_S}"])
    story.say(f"The controller and one speaker on each node run and are ready, after {took(begun)}.")


def pending(story: Story, lab: Lab) -> None:
    story.heading("1. A Service of type LoadBalancer wants an address, and there is none to give")
    lab.service("web", [lab.pod(f"web-{n}", n) for n in (1, 2, 3)])
    story.say("Three web servers, one on each node, and a Service before them:")
    kubectl(story, lab, "get", "service", "web")


def allocated(story: Story, lab: Lab) -> str:
    story.heading("2. A pool of addresses, and leave to announce them")
    print("\n".join("           " + line for line in POOL.rstrip().split("\n")))
    begun = time.monotonic()
    out = lab.apply(POOL)
    story.show("kubectl apply -f pool.yaml", out)
    ip = lab.wait_address("web")
    story.say(f"The Service has an address: {ip}, {took(begun)} after the apply began.")
    kubectl(story, lab, "get", "service", "web")
    lab.wait_for("the Service has an event", lambda: lab.events("web"))
    kubectl(story, lab, "get", "events", "--field-selector", "involvedObject.name=web")
    lab.wait_for("the pool's status counts the address", lambda: lab.pool_status("primary").get("assignedIPv4") == 1)
    story.say("The pool holds 1,279 addresses; one is in use now:")
    kubectl(story, lab, "get", "ipaddresspools", "-n", NAMESPACE)
    return ip


def announced(story: Story, lab: Lab, ip: str) -> None:
    story.heading("3. The client asks its network: who has that address?")
    mac = lab.client.wait_owner(ip, tails=lab.tails)
    node = lab.node_of_mac(mac)
    story.show(f"arping -c 2 -I eth0 {ip}        (on the client)", lab.client.arping(ip, 2))
    story.say(f"One host answers, and only one: {mac}, which is {node.name}. Its speaker's log says so:")
    speaker = lab.speakers[node.name]
    line = lab.wait_for(f"{speaker.name} logs what it announces",
                        lambda: speaker.lines(msg=lambda m: "announcing" in m, ips=lambda i: ip in i))[-1]
    story.show(f"grep announcing logs/{speaker.name}.log", json.dumps(line))


def used(story: Story, lab: Lab, ip: str) -> None:
    story.heading("4. And now it is used")
    lab.wait_for("curl reaches a pod", lambda: lab.client.tcp(ip))
    answers = [lab.client.curl(ip) for _ in range(3)]
    story.show(f"curl http://{ip}/        (on the client, three times)", "".join(a or "no answer\n" for a in answers))
    story.say("The announcing node's kube-proxy spreads the connections over the pods of all nodes.")


def in_ipv6(story: Story, lab: Lab, ip: str) -> str:
    story.heading("5. The same in IPv6: no ARP there, but neighbour discovery")
    owner = lab.node_of_mac(lab.client.wait_owner(ip, tails=lab.tails)).name
    names = [n.name for n in lab.nodes]
    ip6 = next(a for a in (f"fd00:10:4:0:cafe::{n:x}" for n in range(1, 100)) if winner(names, a) == owner)
    lab.pool("primary-v6", "fd00:10:4:0:cafe::/112")
    lab.advertisement("primary-v6", ipAddressPools=["primary-v6"], interfaces=["eth0"])
    lab.service("web6", lab.pods, annotations={"metallb.io/loadBalancerIPs": ip6}, ipFamilies=["IPv6"], ipFamilyPolicy="SingleStack")
    assert lab.wait_address("web6") == ip6
    kubectl(story, lab, "get", "service", "web6")
    macs = lab.wait_for(f"somebody answers for {ip6}", lambda: lab.client.solicit(ip6))
    lab.wait_for("curl reaches a pod", lambda: lab.client.tcp(ip6))
    story.show(f"curl http://[{ip6}]/        (on the client)", lab.client.curl(ip6) or "no answer")
    story.show(f"ip -6 neigh show to {ip6}        (on the client)",
               lab.client.run("ip", "-6", "neigh", "show", "to", ip6, "dev", "eth0").stdout)
    story.say(f"The client's own kernel has learnt it from {lab.node_of_mac(macs[0]).name}: the Service asks for an address of which\n"
              "the rule by which nodes are chosen says that the same node has it, so that both move together from here on.")
    return ip6


def wait_taken(lab: Lab, ip: str, node: Node | None, but: Node | None = None) -> Node:
    """Until one node alone answers: the given one, or any other."""
    def taken() -> Node | None:
        owners = [lab.node_of_mac(m) for m in set(lab.client.who_has(ip))]
        return owners[0] if len(owners) == 1 and owners[0] is not but and node in (None, owners[0]) else None
    return lab.wait_for(f"{node.name if node else 'another node'} answers", taken, 30)


class Clients:
    """One a family, each with a new connection every 20 ms."""

    def __init__(self, lab: Lab, ips: list[str]) -> None:
        self._knocks = {f"IPv{6 if ':' in ip else 4}": Knocks(lab.box, ip) for ip in ips}
        self._since = 0.0
        time.sleep(0.5)

    def felt(self) -> str:
        """Since the last time this was asked."""
        time.sleep(0.5)
        words = []
        for family, k in self._knocks.items():
            lost = sum(t >= self._since for t in k.failed)
            words.append(f"{family}: {lost or 'no'} connection{'' if lost == 1 else 's'} lost; "
                         f"the longest time between two good ones is {k.outage(self._since) * 1000:.0f} ms")
        self._since = time.perf_counter()
        return "\n".join(words)

    def unhurt(self) -> str:
        words = self.felt()
        assert words.count("no connections lost") == len(self._knocks), f"connections were lost when a node came back:\n{words}"
        return words

    def end(self) -> None:
        for k in self._knocks.values():
            k.end()


def free_of_pods(lab: Lab, node: Node) -> None:
    """The node's web server leaves the Services. Whom Kubernetes sends to a dead node's pods is not told here."""
    rest, own = [p for p in lab.pods if p.node is not node], next(p for p in lab.pods if p.node is node)
    for service, family, ip in (("web", 4, own.ip), ("web6", 6, own.ip6)):
        lab.api.patch(f"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/{service}-v{family}",
                      {"endpoints": lab.slice_object(service, rest, family=family)["endpoints"]})
        gone = re.compile(rf"goto endpoint-\S+__{re.escape(ip)}/")
        for n in lab.nodes:  # each one's kube-proxy
            lab.wait_for(f"{n.name} sends nobody there", lambda n=n, g=gone: not g.search(n.exec("nft", "list", "ruleset")))


def plug_pulled(story: Story, lab: Lab, ips: list[str], node: Node) -> None:
    story.heading("6. The plug of the announcing node is pulled")
    free_of_pods(lab, node)
    clients = Clients(lab, ips)
    story.say(f"The web server on {node.name} has left the Services, so that only the addresses' way counts here.\n"
              "While a client of each family opens a new connection every 20 ms, all links of the node go down at one moment,\n"
              "and its speaker ends without a word:")
    node.power_off()
    heir = wait_taken(lab, ips[0], None, but=node)
    speaker = lab.speakers[heir.name]
    line = lab.wait_for(f"{speaker.name} logs it", lambda: speaker.lines(event="serviceAnnounced", ip=ips[0]))[-1]
    story.show(f"grep announcing logs/{speaker.name}.log", json.dumps(line))
    story.say(f"{heir.name} has taken over. The outage, as the clients felt it:\n{clients.felt()}")
    begun = time.monotonic()
    node.power_on()
    wait_taken(lab, ips[0], node)
    felt = clients.unhurt()
    story.say(f"The node is back, with a new speaker, which has been at rest for {FAILBACK_S} s (--failback-delay, usually 30).\n"
              f"{took(begun)} after its start it has been given both addresses again, without an outage:\n{felt}")
    clients.end()


def link_pulled(story: Story, lab: Lab, ips: list[str], node: Node) -> None:
    story.heading("7. The announcing node lives, but the cable of the Services is pulled")
    clients = Clients(lab, ips)
    story.show(f"ip link set {node.name} down        (on the switch)", "")
    node.unplug()
    heir = wait_taken(lab, ips[0], None, but=node)
    story.show(f"arping -c 2 -I eth0 {ips[0]}        (on the client)", lab.client.arping(ips[0], 2))
    story.say(f"{heir.name} has taken over: {node.name} has told the ring over its other link, that of the nodes.\n{clients.felt()}")
    node.plug()
    wait_taken(lab, ips[0], node)
    felt = clients.unhurt()
    story.say(f"The cable is back, and has been so for {FAILBACK_S} s: the node has the addresses again, without an outage:\n{felt}")
    clients.end()


def card_pulled(story: Story, lab: Lab, ips: list[str], node: Node) -> None:
    story.heading("8. The network card itself vanishes, and comes back")
    speaker = lab.speakers[node.name]
    pid = speaker.pid
    clients = Clients(lab, ips)
    story.show(f"ip link delete eth0        (on {node.name})", "")
    node.remove_link()
    heir = wait_taken(lab, ips[0], None, but=node)
    story.say(f"{heir.name} has taken over.\n{clients.felt()}")
    begun = time.monotonic()
    node.add_link()
    wait_taken(lab, ips[0], node)
    assert speaker.alive and speaker.pid == pid
    felt = clients.unhurt()
    story.say(f"The card is back. The same speaker, not restarted, has seen it come. It waits longer, since its link has failed\n"
              f"twice now, and has taken the addresses back {took(begun)} after the card was made, without an outage:\n{felt}")
    clients.end()
    lab.delete_service("web6")


def deleted(story: Story, lab: Lab, ip: str) -> None:
    story.heading("9. The Service goes")
    begun = time.monotonic()
    story.show("kubectl delete service web", lab.kubectl("delete", "service", "web"))
    lab.client.wait_silence(ip, tails=lab.tails)
    silent = took(begun)
    lab.delete_slices("web")  # in a whole cluster, kube-controller-manager does that
    lab.wait_for("the pool has the address back", lambda: lab.pool_status("primary").get("assignedIPv4") == 0)
    story.say(f"{silent} after the command was given, nobody answers for {ip} any more, and it is free again:")
    story.show(f"arping -c 2 -I eth0 {ip}        (on the client)", lab.client.arping(ip, 2))
    kubectl(story, lab, "get", "ipaddresspools", "-n", NAMESPACE)


def keep(story: Story, lab: Lab) -> None:
    lab.service("web", lab.pods)
    ip = lab.wait_address("web")
    words = lab.keep()
    story.heading("The cluster stays up, with the Service web back in it")
    print(words.replace("ADDRESS", ip))


def tell(stay: bool) -> None:
    story = Story()
    story.say("A real Kubernetes control plane, three nodes and a client come up on this machine ...")
    lab = Lab(apart=True)
    try:
        begin(story, lab)
        pending(story, lab)
        ip = allocated(story, lab)
        announced(story, lab, ip)
        used(story, lab, ip)
        ips = [ip, in_ipv6(story, lab, ip)]
        node = lab.node_of_mac(lab.client.wait_owner(ip, tails=lab.tails))
        for show in (plug_pulled, link_pulled, card_pulled):
            show(story, lab, ips, node)
        deleted(story, lab, ip)
        if stay:
            keep(story, lab)
            return
    except BaseException:
        lab.close()
        raise
    begun = time.monotonic()
    lab.close()
    print()
    story.say(f"All of it is gone again ({took(begun)}). `make demo KEEP=1` leaves it up to play with.")


def end(run_id: str) -> int:
    run_dir = runs_folder() / (PREFIX + run_id)
    if not run_id.isalnum() or not run_dir.is_dir():
        living = [p.name.removeprefix(PREFIX) for p in runs_folder().glob(PREFIX + "*") if init_of(p)]
        print(f"demo: there is no run {run_id}" + (f"; there is {' '.join(living)}" if living else ""), file=sys.stderr)
        return 1
    end_run(run_dir)
    print(f"Run {run_id} has ended; nothing of it is left.")
    return 0


def main() -> int:
    ap = argparse.ArgumentParser(prog="demo", description="The main job on real parts, told step by step.")
    ap.add_argument("--keep", action="store_true", help="leave the cluster up, and say how to use and how to end it")
    ap.add_argument("--end", metavar="RUN", help="end a cluster that --keep left up")
    a = ap.parse_args()
    if a.end:
        return end(a.end)
    root.ensure("test.lab.demo")
    try:
        tell(a.keep)
    except (AssertionError, RuntimeError, BoxError) as e:
        print(f"\ndemo: {e}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("\ndemo: interrupted; nothing is left of it", file=sys.stderr)
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
