# SPDX-License-Identifier: Apache-2.0
"""What users of an address feel while something happens to the cluster, and what the LAN sees of it."""
from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator
from dataclasses import dataclass, field

from test.cluster.cluster import Cluster
from test.lab.client_traffic import TcpProber, UdpStream
from test.lab.failover import Observer


class Datagrams(UdpStream):
    TIMEOUT = 5.0  # a machine that runs a whole cluster is busy


@dataclass
class TrafficImpact:
    """Of a whole time of traffic."""

    sent: int = 0  # datagrams, 200 a second
    lost: int = 0
    refused: int = 0  # connections
    cut: int = 0  # ... that were made in the very moment of a move, and reset
    silent_ms: float = 0  # the longest time for which ARP had no answer
    double_ms: float = 0
    owners: list[str] = field(default_factory=list)  # MACs, in their order


@contextlib.contextmanager
def traffic(cluster: Cluster, ip: str) -> Iterator[TrafficImpact]:
    """Filled when the block ends."""
    impact = TrafficImpact()
    observer, tcp_prober, datagrams = Observer(cluster, ip), TcpProber(cluster.sandbox, ip), Datagrams(cluster.sandbox, ip)
    try:
        time.sleep(0.5)
        yield impact
        time.sleep(1)
    finally:
        datagrams.stop()
        tcp_prober.stop()
        result = observer.stop()[ip]
    impact.sent, impact.lost, impact.refused, impact.cut = len(datagrams.sent), datagrams.lost, len(tcp_prober.failed), tcp_prober.cut
    impact.silent_ms, impact.double_ms = result["longest_silence_ms"], result["longest_double_ms"]
    impact.owners = [e["mac"] for e in result["events"]]
