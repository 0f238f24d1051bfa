# SPDX-License-Identifier: Apache-2.0
"""`make bench`: runs the benchmarks named as arguments (default: all) and prints one table.

Each row is a ratio or a size, with its goal. Absolute times depend on the machine, so ratios are taken within one run. Exits with 1 if a
goal is missed, unless the result is within that row's limit in missed.py."""

import argparse
import os
import platform
import sys
import time
from collections.abc import Callable, Iterator

from test.bench import (
    arp,
    bgp,
    bgp_failover,
    cli,
    cluster,
    controller,
    dead_pods,
    failover,
    images,
    links,
    memberlist_cost,
    migrate,
    placement,
    platforms,
    plugin_growth,
    reclaim,
    scale,
    scrape,
    services,
    simulator,
    soak,
    tenants,
    webhook,
)
from test.bench.row import Row
from test.lab import root

BENCHES: dict[str, Callable[[], Iterator[Row]]] = {
    "arp": arp.bench,
    "links": links.bench,
    "many": links.many,
    "failover": failover.bench,
    "gossip-cut": failover.gossip,
    "split": failover.split,
    "new-service": failover.new_service,
    "rings": simulator.bench,
    "ring-cost": memberlist_cost.cost,
    "steady": memberlist_cost.steady,
    "false-alarms": simulator.false_alarms,
    "schedules": simulator.schedules,
    "services": services.bench,
    "webhook": webhook.bench,
    "controller": controller.bench,
    "controller-roles": controller.with_upstream_roles,
    "allocator": controller.allocator,
    "kills": controller.kills,
    "scale": scale.bench,
    "load6": scale.solicitations,
    "scrape": scrape.bench,
    "cli": cli.bench,
    "reclaim": reclaim.bench,
    "tenants": tenants.bench,
    "plugin-growth": plugin_growth.bench,
    "images": images.bench,
    "platforms": platforms.bench,
    "cluster": cluster.bench,
    "dead-pods": dead_pods.bench,
    "placement": placement.bench,
    "migrate": migrate.bench,
    "bgp": bgp.bench,
    "bgp-speed": bgp.speed,
    "bgp-failover": bgp_failover.bench,
    "bfd-load": bgp_failover.under_load,
    "soak": soak.bench,
}
INCLUDED = ("scrape", "cli", "plugin-growth", "bgp-speed", "bgp-failover")  # in "scale", "tenants" and "bgp"; run alone only when named


def main() -> int:
    ap = argparse.ArgumentParser(description=__doc__)
    ap.add_argument("names", nargs="*", help=f"of {', '.join(BENCHES)}")
    names = ap.parse_args().names or [name for name in BENCHES if name not in INCLUDED]
    root.ensure("test.bench")
    if unknown := set(names) - set(BENCHES):
        ap.error(f"unknown benchmark: {', '.join(sorted(unknown))}")
    rows: list[Row] = []
    for name in names:
        started = time.monotonic()
        print(f"== {name}", flush=True)
        for row in BENCHES[name]():
            rows.append(row)
            print(f"   {row.line()}", flush=True)
        print(f"   took {time.monotonic() - started:.0f} s", flush=True)
    width = max(len(r.what) for r in rows)
    print(f"\n{os.cpu_count()} CPUs, Linux {platform.release()}\n")
    print(f"| {'what':{width}} | measured | goal | |")
    print(f"|{'-' * (width + 2)}|---|---|---|")
    for r in rows:
        print(f"| {r.what:{width}} | {r.measured} | {r.goal_text} | {r.verdict} |")
    return 1 if any(r.fails for r in rows) else 0


if __name__ == "__main__":
    sys.exit(main())
