# SPDX-License-Identifier: Apache-2.0
"""What users of an address feel while something happens to the cluster, and what the LAN sees of it."""
from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator
from dataclasses import dataclass, field

from test.cluster.cluster import Cluster
from test.lab.client_traffic import Knocks, Stream
from test.lab.failover import Observer


class Datagrams(Stream):
    PATIENCE = 5.0  # a machine that runs a whole cluster is busy


@dataclass
class Felt:
    """Of a whole time of traffic."""

    sent: int = 0  # datagrams, 200 a second
    lost: int = 0
    refused: int = 0  # connections
    cut: int = 0  # ... that were made in the very moment of a move, and reset
    silent_ms: float = 0  # the longest time for which ARP had no answer
    double_ms: float = 0
    owners: list[str] = field(default_factory=list)  # MACs, in their order


@contextlib.contextmanager
def traffic(cluster: Cluster, ip: str) -> Iterator[Felt]:
    """Filled when the block ends."""
    felt = Felt()
    watch, knocks, datagrams = Observer(cluster, ip), Knocks(cluster.box, ip), Datagrams(cluster.box, ip)
    try:
        time.sleep(0.5)
        yield felt
        time.sleep(1)
    finally:
        datagrams.end()
        knocks.end()
        account = watch.end()[ip]
    felt.sent, felt.lost, felt.refused, felt.cut = len(datagrams.sent), datagrams.lost, len(knocks.failed), knocks.cut
    felt.silent_ms, felt.double_ms = account["longest_silence_ms"], account["longest_double_ms"]
    felt.owners = [e["mac"] for e in account["events"]]
