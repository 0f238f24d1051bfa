# SPDX-License-Identifier: Apache-2.0
"""Measures how the plugin's CPU time and memory grow with configurations of several shapes, which it reads from files."""

import ipaddress
import json
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from test.bench.growth import Goal, compare
from test.bench.row import Row
from test.lab.lab import NAMESPACE, Lab
from test.lab.sandbox import ROOT

RUNS = 3
ADDRESSES, CLUSTER_IPS = ipaddress.ip_network("10.32.0.0/12"), ipaddress.ip_network("10.96.0.0/12")
# A child inherits the peak memory of its parent, so a small process starts the plugin.
MEASURE = """
import resource, subprocess, sys
code = subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL).returncode
usage = resource.getrusage(resource.RUSAGE_CHILDREN)
print(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)
sys.exit(code not in (0, 2))
"""

type Object = dict[str, Any]


@dataclass(frozen=True, order=True)
class Usage:
    cpu_s: float
    peak_mib: float


def measure(args: list[str], lab: Lab | None = None) -> Usage:
    """Returns the fastest of several runs of the plugin."""
    argv = [sys.executable, "-S", "-c", MEASURE, str(ROOT / "build/kubectl-metallb"), *args]

    def run() -> str:
        if lab:
            return lab.sandbox.run(argv, netns=lab.cp.name, env={"KUBECONFIG": str(lab.kubeconfig)}, timeout=300).stdout
        return subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=True).stdout

    return min(Usage(*map(float, run().split())) for _ in range(RUNS))


# ---- objects ----

def metallb(kind: str, name: str, labels: dict[str, str] | None = None, **spec: Any) -> Object:
    return {"apiVersion": "metallb.io/v1beta2" if kind == "BGPPeer" else "metallb.io/v1beta1", "kind": kind,
            "metadata": {"name": name, "namespace": NAMESPACE, "labels": labels or {}}, "spec": spec}


def pool(name: str, *addresses: str, **spec: Any) -> Object:
    return metallb("IPAddressPool", name, {"pool": name}, addresses=addresses, **spec)


def nodes(n: int) -> list[Object]:
    return [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"node{i}", "labels": {"rack": f"rack{i}"}},
             "status": {"addresses": [{"type": "InternalIP", "address": f"10.1.{i // 250}.{i % 250 + 1}"}],
                        "conditions": [{"type": "Ready", "status": "True"}]}} for i in range(n)]


def service(i: int, namespace: str = "default", annotations: dict[str, str] | None = None) -> Object:
    return {"apiVersion": "v1", "kind": "Service",
            "metadata": {"name": f"s{i}", "namespace": namespace, "annotations": annotations or {}},
            "spec": {"type": "LoadBalancer", "clusterIPs": [str(CLUSTER_IPS[i])], "ipFamilies": ["IPv4"], "ports": [{"port": 80}]},
            "status": {"loadBalancer": {"ingress": [{"ip": str(ADDRESSES[2 * i])}]}}}


def small_pool(i: int, **spec: Any) -> Object:
    """Returns the pool that has the IP of service(i)."""
    return pool(f"p{i}", f"{ADDRESSES[2 * i]}/31", **spec)


# ---- shapes ----

@dataclass(frozen=True)
class Shape:
    cluster: list[Object]
    command: list[str]
    change: list[Object] | None = None  # for `plan`


WHOLE, L2 = pool("whole", str(ADDRESSES)), metallb("L2Advertisement", "all")


def single_addresses(n: int) -> Shape:
    return Shape([pool("single", *(f"{ADDRESSES[2 * i]}/32" for i in range(n))), L2, *nodes(3), *map(service, range(n))], ["check"])


def split_pool(n: int) -> Shape:
    return Shape([WHOLE, L2, *nodes(3), *map(service, range(n))], ["plan"],
                 [pool("whole", f"{ADDRESSES[0]}/31"), *map(small_pool, range(1, n))])


def many_nodes(n: int) -> Shape:
    return Shape([WHOLE, L2, *nodes(n // 20), *map(service, range(n))], ["plan"], [pool("whole", "10.48.0.0/12")])


def selectors(n: int) -> Shape:
    """Tenants whose pool selects their namespace by label, and whose advertisement selects that pool by label."""
    def tenant(i: int) -> list[Object]:
        return [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": f"t{i}", "labels": {"tenant": f"t{i}"}}},
                small_pool(i, serviceAllocation={"namespaceSelectors": [{"matchLabels": {"tenant": f"t{i}"}}]}),
                metallb("L2Advertisement", f"a{i}", ipAddressPoolSelectors=[{"matchLabels": {"pool": f"p{i}"}}]), service(i, f"t{i}")]

    return Shape([*nodes(3), *(o for i in range(n) for o in tenant(i))], ["plan"], [pool("p0", "10.48.0.0/31")])


def peers(n: int) -> Shape:
    """Each node has a BGPPeer of its own."""
    routers = [metallb("BGPPeer", f"r{i}", myASN=64512, peerASN=64513, peerAddress=f"10.2.{i // 250}.{i % 250 + 1}",
                       nodeSelectors=[{"matchLabels": {"rack": f"rack{i}"}}]) for i in range(n)]
    return Shape([WHOLE, metallb("BGPAdvertisement", "all"), *routers, *nodes(n), *map(service, range(100))], ["plan"],
                 [metallb("BGPAdvertisement", "all", localPref=200)])


def spread_groups(n: int) -> Shape:
    """Each group has five Services."""
    services = [service(i, annotations={"metallb.io/spread-group": f"g{i // 5}"}) for i in range(n)]
    return Shape([WHOLE, L2, *nodes(20), *services], ["plan"], [pool("whole", "10.48.0.0/12")])


def speaker(i: int) -> Object:
    """Returns the report of a speaker whose node has two interfaces."""
    links = [{"n": f"eth{n}", "mac": f"02:00:00:0{n}:{i // 256:02x}:{i % 256:02x}", "up": True, "nets": [subnet]}
             for n, subnet in enumerate(("10.1.0.0/16", "10.32.0.0/11"))]
    state = metallb("ConfigurationState", f"speaker-node{i}")
    state["metadata"]["annotations"] = {"metallb.io/node-report": json.dumps({"v": 1, "links": links})}
    return state


def node_advertisements(command: str, n: int) -> Shape:
    """Each node has an L2Advertisement of its own, which names an interface. There are 500 Services."""
    own = [metallb("L2Advertisement", f"a{i}", nodeSelectors=[{"matchLabels": {"rack": f"rack{i}"}}], interfaces=["eth1"])
           for i in range(n)]
    return Shape([WHOLE, *own, *nodes(n), *map(speaker, range(n)), *map(service, range(500))], [command],
                 [pool("whole", "10.48.0.0/12")] if command == "plan" else None)


def full_pools(n: int) -> Shape:
    """As many Services wait as there are pools, and the change gives one of them an IP."""
    pools = [pool(f"p{i}", f"{ADDRESSES[2 * i]}/32") for i in range(n)]
    waiting = [{**service(i), "status": {}} for i in range(n, 2 * n)]
    return Shape([*pools, L2, *nodes(3), *map(service, range(n)), *waiting], ["plan"], [small_pool(0)])


def bgp_advertisements(n: int) -> Shape:
    """Each node announces five pools. Each pool has a Service and a BGPAdvertisement of its own."""
    def advertisement(i: int, **spec: Any) -> Object:
        return metallb("BGPAdvertisement", f"a{i}", ipAddressPools=[f"p{i}"], nodeSelectors=[{"matchLabels": {"rack": f"rack{i // 5}"}}],
                       **spec)

    router = metallb("BGPPeer", "router", myASN=64512, peerASN=64513, peerAddress="10.2.0.1")
    return Shape([router, *nodes(n), *(make(i) for i in range(5 * n) for make in (small_pool, advertisement, service))], ["plan"],
                 [advertisement(0, communities=["65535:65281"])])


def write_list(path: Path, objects: list[Object]) -> str:
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    return str(path)


def arguments(shape: Shape, directory: Path) -> list[str]:
    change = ["-f", write_list(directory / "change.json", shape.change)] if shape.change else []
    return [*shape.command, "--from", write_list(directory / "cluster.json", shape.cluster), *change]


def measure_shape(make: Callable[[int], Shape], n: int) -> dict[Goal, float]:
    shape = make(n)
    with tempfile.TemporaryDirectory() as directory:
        usage = measure(arguments(shape, Path(directory)))
    if make is many_nodes:
        return {Goal(f"peak memory of {shape.command[0]}", 200, " MiB"): usage.peak_mib}
    return {Goal(f"CPU time of {shape.command[0]}", 0.5, " s"): usage.cpu_s}


SHAPES = (("{:,} single addresses", single_addresses, 10000), ("one pool split into {:,}", split_pool, 10000),
          ("{:,} Services, and a node for 20 of them", many_nodes, 10000), ("{:,} tenants with label selectors", selectors, 1000),
          ("{:,} nodes with a BGPPeer each", peers, 1000), ("{:,} Services in spread groups", spread_groups, 10000),
          *(("{:,} nodes with an L2Advertisement each", partial(node_advertisements, command), 500) for command in ("status", "plan")),
          ("{:,} full pools and as many waiting Services", full_pools, 1000),
          ("{:,} nodes with five pools and BGPAdvertisements each", bgp_advertisements, 200))


def bench() -> Iterator[Row]:
    for size_format, make, size in SHAPES:
        yield from compare(size_format, partial(measure_shape, make), size)
