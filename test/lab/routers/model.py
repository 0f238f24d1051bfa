# SPDX-License-Identifier: Apache-2.0
"""The settings and the state of a router, in a form that does not depend on its software."""

import ipaddress
from dataclasses import dataclass

ROUTER_ASN, NODE_ASN = 64501, 64500


@dataclass(frozen=True)
class Neighbor:
    """A router's settings for one peer. GoBGP and OpenBGPD use only the name, the address, the AS and the families."""

    name: str  # the key of this neighbor in all results; usually the node's name
    address: str
    asn: int = NODE_ASN  # the router's own AS means iBGP
    families: tuple[int, ...] = (4, 6)
    password: str = ""
    multihop: bool = False
    bfd: bool = False  # 3 x 300 ms
    bfd_options: str = ""  # FRR: lines of a BFD profile. BIRD: the contents of `bfd { }`.
    interface: str = ""  # unnumbered: the router's interface; `address` is then link-local
    hold_time: int | None = None  # seconds; None: the router's default
    keepalive_time: int | None = None  # needs hold_time; None: a third of it
    options: str = ""  # FRR: lines that each follow `neighbor X`. BIRD: text in the neighbor's protocol.


@dataclass(frozen=True)
class Session:
    established: bool
    state: str  # in the router's words
    resets: int = 0  # how often an established session has ended since the router started
    router_id: str = ""  # the neighbor's
    hold_time: int | None = None  # negotiated
    last_error: str = ""  # in the router's words, with the text of a Cease


@dataclass(frozen=True)
class Path:
    """One neighbor's route to a prefix."""

    next_hop: str  # the global address, if there is one
    as_path: tuple[int, ...]
    origin: str = "IGP"
    local_pref: int | None = None  # meaningful only over iBGP
    med: int | None = None
    communities: frozenset[str] = frozenset()  # "65535:65281", never a name
    large_communities: frozenset[str] = frozenset()  # "1:2:3"
    extended_communities: str = ""  # in the router's words
    stale: bool = False  # kept by graceful restart; only FRR shows this


def as_prefix(ip_or_prefix: str) -> str:
    return str(ipaddress.ip_network(ip_or_prefix))


def family_of(ip_or_prefix: str) -> int:
    return 6 if ":" in ip_or_prefix else 4
