# SPDX-License-Identifier: Apache-2.0
"""Measures the CPU and memory that memberlist costs each node, and checks that an idle cluster raises no suspicions.

The cost benchmark runs 100 members ($RING_NODES) as separate processes, with encryption and memberlist's default timing. Each member
monitors ten others, as a standby does with 1,000 IPs. The idle cluster runs for $STEADY_S seconds."""

import os
import time
from collections.abc import Iterator
from pathlib import Path

from test.bench.row import Row
from test.interop.memberlist import Member, MemberlistCluster, until

NODES = int(os.environ.get("RING_NODES", "100"))
STEADY_S = float(os.environ.get("STEADY_S", "1800"))
KEY, WATCHED, SECONDS = "6b" * 32, 10, 20


def cpu(m: Member) -> float:
    stat = Path(f"/proc/{m.child.pid}/stat").read_text()
    fields = stat[stat.rindex(")") + 2:].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory(m: Member) -> int:
    """Returns the member's anonymous memory in bytes. The libraries' pages are left out, because the members share them."""
    rollup = Path(f"/proc/{m.child.pid}/smaps_rollup").read_text()
    return next(int(line.split()[1]) * 1024 for line in rollup.split("\n") if line.startswith("Anonymous:"))


def start_members(cluster: MemberlistCluster, n: int) -> list[Member]:
    ms = [cluster.start("c", f"n{i}", key=KEY, usual_timing="true", meta="m" * 60) for i in range(n)]
    for m in ms[1:]:
        m.join(*ms[:3])
    for m in ms:
        until(f"{m.name} knows all members", lambda m=m: len(m.members()) == n, 120)
    return ms


def cost() -> Iterator[Row]:
    cluster = MemberlistCluster()
    try:
        alone = memory(start_members(cluster, 1)[0])
        cluster.clear()
        ms = start_members(cluster, NODES)
        for i, m in enumerate(ms):
            m.command("watch", *(ms[(i + k) % NODES].name for k in range(1, WATCHED + 1)))
        time.sleep(5)
        before, at = [cpu(m) for m in ms], time.monotonic()
        time.sleep(SECONDS)
        used = [(cpu(m) - b) / (time.monotonic() - at) * 100 for m, b in zip(ms, before)]
        yield Row(f"CPU for memberlist, {NODES} nodes, each watching {WATCHED}: highest node", max(used), 2, " %",
                  f"mean {sum(used) / len(used):.2f} %")
        more = [(memory(m) - alone) / (1 << 20) for m in ms]
        yield Row(f"memory for memberlist, {NODES} nodes, each watching {WATCHED}: highest node", max(more), 2, " MiB",
                  f"a single member uses {alone / (1 << 20):.2f} MiB")
    finally:
        cluster.close()


def steady() -> Iterator[Row]:
    """Runs an idle cluster of two Go members and two C members."""
    cluster = MemberlistCluster()
    try:
        ms = [cluster.start(n.rstrip("12"), n, key=KEY, usual_timing="true") for n in ("c1", "c2", "go1", "go2")]
        for m in ms[1:]:
            m.join(ms[0])
        for m in ms:
            m.wait_members("c1", "c2", "go1", "go2")
        time.sleep(STEADY_S)
        suspicions = sum(m.metric("metallb_memberlist_suspicions_total") if m.kind == "c" else m.log.count("Suspect") for m in ms)
        yield Row(f"suspicions in {STEADY_S / 60:g} minutes, two Go members and two metallb-c members", suspicions, 0)
        yield Row("their health scores, the worst", max(m.command("members")["health"] for m in ms), 0)
    finally:
        cluster.close()
