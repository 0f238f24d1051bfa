# SPDX-License-Identifier: Apache-2.0
"""Real BGP routers on the LAN of a Lab, a Cluster or a KernelLab, behind one interface (router.py).

    router = new_router(lab, "frr")
    router.configure(password="secret")                 # starts the router, with every node as a neighbor
    bgp.peer(lab, router, password="secret")            # test/lab/bgp.py
    bgp.advertisement(lab)
    router.wait_established()
    router.wait_paths(ip)["node1"].communities          # the BGP table
    router.wait_next_hops(ip)                           # the kernel's table
    router.connections(ip, 60)                          # {"web1": 22, "web2": 17, "web3": 21}

`test/deps` unpacks "bird", `--all` and `--kernel` add "frr", and `--bgp` adds the others."""

from test.lab.lab import Lab
from test.lab.routers.bird import Bird
from test.lab.routers.frr import Frr
from test.lab.routers.gobgp import GoBgp
from test.lab.routers.model import NODE_ASN, ROUTER_ASN, Neighbor, Path, Session
from test.lab.routers.openbgpd import OpenBgpd
from test.lab.routers.router import Router

__all__ = ["FRR_AND_BIRD", "NODE_ASN", "ROUTER_ASN", "Bird", "Frr", "Neighbor", "Path", "Router", "Session", "new_router"]

# The class of each kind of router, and its directory in the cache. A kind without a number is the distribution's version.
KINDS: dict[str, tuple[type[Router], str]] = {
    "frr": (Frr, "frr"), "frr10": (Frr, "debian13"), "bird": (Bird, "bird"), "bird3": (Bird, "debian13"),
    "gobgp": (GoBgp, "gobgp"), "openbgpd": (OpenBgpd, "openbgpd"),
}
FRR_AND_BIRD = ("frr", "frr10", "bird", "bird3")


def new_router(lab: Lab, kind: str, name: str = "") -> Router:
    """Connects a router and its client to the lab. configure() starts it. A second router of one kind needs a name of its own."""
    router_class, tree = KINDS[kind]
    return router_class(lab, name or kind, tree)
