# SPDX-License-Identifier: Apache-2.0
"""Measures the impact of a cluster operation on the clients of an IP and on its ARP replies."""

import contextlib
import time
from collections.abc import Iterator
from dataclasses import dataclass, field

from test.cluster.cluster import Cluster
from test.lab.client_traffic import EstablishedConnections, TcpProber, UdpStream
from test.lab.failover import Observer


class Datagrams(UdpStream):
    TIMEOUT = 5.0  # a machine that runs a full cluster is slow


@dataclass
class TrafficImpact:
    """Totals for one period of traffic."""

    sent: int = 0  # datagrams, 200 a second
    lost: int = 0
    refused: int = 0  # connections that failed
    cut: int = 0  # connections that were established during a failover and then reset
    outage_ms: float = 0  # longest time in which no connection could be opened
    silent_ms: float = 0  # longest time without an ARP reply
    double_ms: float = 0
    owners: list[str] = field(default_factory=list)  # MACs of the successive owners
    moves: int = 0
    broken: int = 0  # long-lived connections that were reset, or got no response


@contextlib.contextmanager
def traffic(cluster: Cluster, ip: str) -> Iterator[TrafficImpact]:
    """Sends traffic to the IP: datagrams, a new connection every 20 ms, and requests on ten long-lived connections. The yielded object is
    filled in when the block exits."""
    impact = TrafficImpact()
    established = EstablishedConnections(cluster.sandbox, ip, 10)
    observer, tcp_prober, datagrams = Observer(cluster, ip), TcpProber(cluster.sandbox, ip), Datagrams(cluster.sandbox, ip)
    try:
        time.sleep(0.5)
        yield impact
        time.sleep(1)
    finally:
        datagrams.stop()
        tcp_prober.stop()
        result = observer.stop()[ip]
        hung = established.stop(Datagrams.TIMEOUT)
    impact.moves, impact.broken = result["moves"], established.resets + hung
    impact.sent, impact.lost, impact.refused, impact.cut = len(datagrams.sent), datagrams.lost, len(tcp_prober.failed), tcp_prober.cut
    impact.outage_ms = tcp_prober.longest_failure() * 1000
    impact.silent_ms, impact.double_ms = result["longest_silence_ms"], result["longest_double_ms"]
    impact.owners = [e["mac"] for e in result["events"]]
