# SPDX-License-Identifier: Apache-2.0
"""Reports outage, moves and resets for each situation of test/lab/situations.py. The goals are the limits that the failover tests assert.
Situations that need the same lab are adjacent, so that they share it."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial

from test.bench.row import Row
from test.lab import lan, situations
from test.lab.programs import Program
from test.lab.scenario import CONNECTIONS, NEVER, Labs, Outcome


def move_rows(what: str, outcome: Outcome, moves: int) -> Iterator[Row]:
    """A move resets all established connections, so resets have a goal only if the IP must stay."""
    yield Row(f"{what}: moves", outcome.worst("moves"), moves)
    yield Row(f"{what}: resets", outcome.worst("resets"), None if moves else 0, "", f"of {CONNECTIONS}")


def impact_rows(what: str, outcome: Outcome, outage_ms: float | None, moves: int) -> Iterator[Row]:
    """Yields the figures of the worst IP."""
    yield Row(f"{what}: outage", outcome.worst("outage") * 1000, outage_ms, " ms", f"ARP silence {outcome.worst('silence') * 1000:.0f} ms")
    yield from move_rows(what, outcome, moves)


@dataclass(frozen=True)
class Situation:
    """A fault after which the IP must stay on its node."""

    GROUP = "stay"
    what: str
    run: Callable[[Labs], Outcome]
    goal_ms: float | None = 0  # for the outage

    def rows(self, outcome: Outcome) -> Iterator[Row]:
        return impact_rows(self.name, outcome, self.goal_ms, 0)

    @property
    def name(self) -> str:
        return f"{self.GROUP}: {self.what}"


class SlowLink(Situation):
    """Has no row for the outage. A handshake crosses the owner's link four times, so the delay alone can exceed the client's timeout."""

    def rows(self, outcome: Outcome) -> Iterator[Row]:
        return move_rows(self.name, outcome, 0)


class Move(Situation):
    """A fault after which the IP must move once."""

    GROUP = "move"

    def rows(self, outcome: Outcome) -> Iterator[Row]:
        return impact_rows(self.name, outcome, self.goal_ms, 1)


class MoveAndReturn(Situation):
    """A fault after which the IP moves, and returns when its node has recovered."""

    GROUP = "move and return"

    def rows(self, outcome: Outcome) -> Iterator[Row]:
        return impact_rows(self.name, outcome, self.goal_ms, 2)


class OneOwner(Situation):
    """The speakers cannot hear each other. The goal is for the time from the fault until only the final owner answers."""

    GROUP = "one owner"

    def rows(self, outcome: Outcome) -> Iterator[Row]:
        settled = max(max(r.first if name in m.final else r.last for name, r in m.responders.items()) if len(m.final) == 1 else NEVER
                      for m in outcome.ips.values())
        yield Row(f"{self.name}: time until one node answers", settled * 1000, self.goal_ms, " ms",
                  f"ARP silence {outcome.worst('silence') * 1000:.0f} ms, split brain {outcome.worst('split_brain') * 1000:.0f} ms, "
                  f"{outcome.worst('moves')} moves")


class FirstUse(Situation):
    """A new Service, which has no connections yet. The goal is for the time until a node answers; None means that no node may answer."""

    GROUP = "first use"

    def rows(self, outcome: Outcome) -> Iterator[Row]:
        nodes = outcome.scenario.lab.speakers
        first = [min((r.first for name, r in m.responders.items() if name in nodes), default=NEVER) for m in outcome.ips.values()]
        if self.goal_ms is None:
            yield Row(f"{self.name}: IPs announced", sum(at != NEVER for at in first), 0)
        else:
            yield Row(f"{self.name}: time until announced", max(first) * 1000, self.goal_ms, " ms")


def failback(labs: Labs) -> Outcome:
    return situations.start_kube_proxy(situations.reboot_without_kube_proxy(labs).scenario)


def first_pause(labs: Labs) -> Outcome:
    s = labs.scenario()
    s.serve()
    return situations.first_pause(s)


SITUATIONS = [
    Situation("rolling update, 3 nodes", situations.rolling_update),
    *(Situation(f"speaker crashes and is down for {s} s", partial(situations.speaker_restart, down=s)) for s in (2, 10)),
    *(Situation(f"speaker stalled for {s:g} s", partial(situations.speaker_pause, seconds=s)) for s in (0.6, 4)),
    Situation("owner's link drops everything for 0.5 s", situations.short_link_loss, None),
    MoveAndReturn(f"first pause of the owner, for {situations.FREEZE_S} s", first_pause, None),
    *(Situation(f"second pause of the owner, for {s} s", partial(situations.second_pause, seconds=s), None)
      for s in (situations.FREEZE_S, 4)),
    Move("power loss of a node that has paused", situations.power_loss_after_pause, 6000),
    Situation("standby cut off repeatedly", situations.standby_cut_off),
    *(SlowLink(f"owner's link delayed by {ms} ms", partial(situations.slow_link, delay=ms / 1000), None) for ms in (150, 300)),
    Situation("node rebooted without kube-proxy", situations.reboot_without_kube_proxy),
    Move("failback once kube-proxy runs", failback),
    Move("shutdown, cordoned", partial(situations.shutdown, notice="cordoned")),
    Move("shutdown, reported by the kubelet", partial(situations.shutdown, notice="not-ready")),
    Move("shutdown without notice", situations.shutdown),
    Move("speaker hangs", partial(situations.speaker_stays_down, stop=Program.pause, seconds=8)),
    Move("exclude label", situations.exclude_label),
    Move("power loss behind proxy ARP", situations.power_loss_behind_proxy, 2000),
    Move("uplink fails for 2 s in every 4", situations.flapping_uplink, 1000),
    FirstUse("elected node cut from the API server", partial(situations.first_use, prepare=situations.cut_owner_from_api, seconds=6), 5000),
    FirstUse("stale entry in the fabric", partial(situations.first_use, prepare=situations.stale_entry, seconds=3), 2000),
    FirstUse("gateway with proxy ARP", partial(situations.first_use, prepare=situations.proxy_arp_gateway, seconds=5), 5000),
    FirstUse("switch that probes too", partial(situations.first_use, prepare=lan.device_tracking_switch, seconds=3), 1000),
    FirstUse("another host has the IP", partial(situations.first_use, prepare=situations.real_host, seconds=4), None),
    FirstUse("yielded IP after API changes", situations.changes_after_yielding, None),
    OneOwner("power loss, gossip port closed", situations.power_loss_without_gossip, 5000),
    OneOwner("power loss, gossip port closed, probes dropped", partial(situations.power_loss_without_gossip, drop_probes=True), 5000),
    Move("power loss, API server down", situations.power_loss_without_api, 1000),
    Move("owner loses the cluster link", partial(situations.cluster_link_loss, carrier=False), situations.NOT_FORWARDING_S * 1000),
    Move("owner is cut off, but forwards", partial(situations.cut_off_but_forwarding, seconds=10)),
    Move("carrier loss", situations.carrier_loss, 1000),
    Move("carrier loss, 24 more interfaces", partial(situations.carrier_loss, more_interfaces=24), 1000),
    OneOwner("handover on isolated ports", situations.handover_on_isolated_ports, 1000),
    Situation("firewall closed for 3 s", situations.firewall_reload, None),
    *(Move(what, partial(situations.forwarding_fault, fault=fault), situations.FORWARDING_FAULTS[fault] * 1000) for what, fault in (
        ("kube-proxy's rules flushed", situations.flush_rules), ("ip_forward=0", situations.disable_ipv4_forwarding),
        ("firewall closed", situations.close_firewall),
        ("VLAN removed, carrier up", situations.remove_vlan), ("bridge's uplink unplugged", situations.unplug_bridge_uplink))),
    Move("2 of 5 nodes lose power", partial(situations.several_nodes_die, dead=2, nodes=5), 2000),
    Situation("rolling update, 8 nodes", partial(situations.rolling_update, nodes=8)),
    Move("6 of 12 nodes lose power", partial(situations.several_nodes_die, dead=6, nodes=12), 2000),
]
