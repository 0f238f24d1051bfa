# SPDX-License-Identifier: Apache-2.0
"""Brings the real programs into a state, and lets a real Prometheus evaluate the chart's alerts and the dashboard's queries. A healthy
cluster fires no alert, and no panel looks healthy during the outage that it is about.

Each test has a cluster of its own, because some alerts outlast their cause."""

import re
import time
from collections.abc import Iterator
from typing import Any

import pytest

from test.chart.chart import ROOT, nested, render
from test.chart.test_users import cluster
from test.e2e.bgp.diagnosis import wait_condition
from test.lab import bgp, network
from test.lab.frames import RawSocket, arp
from test.lab.lab import NAMESPACE
from test.lab.monitoring import PROMETHEUS_ACCOUNT, MonitoredLab, without_monitoring_objects
from test.lab.process import NotYet
from test.lab.prometheus import Prometheus, annotated_pods_config
from test.lab.routers import new_router

VALUES = {"prometheus": {**PROMETHEUS_ACCOUNT, "serviceMonitor": {"enabled": True}, "prometheusRule": {"enabled": True}}}
MINUTE_S = 5  # the length of a minute in the rules
LONGEST_WAIT_S = 3 * MINUTE_S + 3  # by then, every alert about addresses has fired
FIRST, SECOND = "10.4.11.0", "10.4.11.1"
NO_DATA: dict[str, float] = {}


def speed_up(rule: dict[str, Any]) -> None:
    """Shortens all durations of a rule by one factor, so that they keep their proportions."""
    for key in rule.keys() & {"expr", "for"}:
        rule[key] = re.sub(r"\b(\d+)([mh])\b", lambda m: f"{int(m[1]) * MINUTE_S * (60 if m[2] == 'h' else 1)}s", rule[key])


class Monitor(MonitoredLab):
    def fired(self) -> set[str]:
        """Returns the alerts that have fired at any time."""
        return {labels["alertname"].removeprefix("MetalLB")
                for labels, _ in self.prometheus.query('count_over_time(ALERTS{alertstate="firing"}[1h])')}

    def firing(self) -> set[str]:
        return {name.removeprefix("MetalLB") for name in self.prometheus.firing()}

    def wait_alerts(self, *names: str) -> None:
        self.lab.wait_for(f"exactly {names} fire", lambda: (found := self.firing()) == set(names) or NotYet(found), 40, 0.2)

    def assert_alerts(self, *names: str) -> None:
        """Exactly these alerts fire, and no other has fired before. Each can be routed, and its texts have no gap."""
        self.wait_alerts(*names)
        time.sleep(LONGEST_WAIT_S)
        assert self.firing() == self.fired() == set(names)
        for alert in self.prometheus.firing_alerts():
            assert alert["labels"].get("namespace") == NAMESPACE, alert
            assert not re.search(r"\(\)|  | [.,]|^ | $|<no value>", "\n".join(alert["annotations"].values()), re.M), alert

    def wait_shown(self, title: str, expected: float | dict[str, float]) -> None:
        values = expected if isinstance(expected, dict) else {"": expected}
        self.lab.wait_for(f"{title} shows {expected}", lambda: (found := self.shown(title)) == values or NotYet(found), 20, 0.2)

    def advertise(self, *addresses: str) -> None:
        self.lab.pool("home", *addresses)
        self.lab.advertisement("all")

    def serve(self, name: str, **kw: Any) -> str:
        self.lab.service(name, self.lab.web, **kw)
        ip = self.lab.wait_address(name)
        self.lab.client.wait_owner(ip)
        return ip

    def connect_printer(self, ip: str) -> network.Host:
        host = network.Host("printer", 200)
        commands = [*network.host_commands(host, [], False), f"ip -n printer addr add {ip}/20 dev eth0"]
        self.lab.sandbox.run(["sh", "-es"], input="\n".join(commands) + "\n")
        return host


@pytest.fixture
def m() -> Iterator[Monitor]:
    found = render(VALUES)
    with cluster(without_monitoring_objects(found), NAMESPACE) as lab:
        monitor = Monitor(lab, found, speed_up)
        lab.web.append(lab.pod("web2", 2))
        monitor.grant_scrape_permission()
        monitor.prometheus.wait_up(3)
        yield monitor


# ---- pools ----


def use_up_ipv4(m: Monitor) -> None:
    m.advertise(f"{FIRST}/31", "fd00:10:4:11::/64")
    m.serve("one")
    m.serve("two")


def test_full_family_fires_only_while_a_service_waits(m: Monitor) -> None:
    use_up_ipv4(m)
    m.assert_alerts()
    m.lab.service("misspelled", annotations={"metallb.io/address-pool": "hone"})
    m.wait_shown("Pending Services", 1)
    m.assert_alerts()
    m.lab.service("three", m.lab.web)
    m.assert_alerts("AddressPoolExhausted")
    m.lab.delete_service("three")
    m.wait_alerts()


def test_family_with_a_reserved_address_is_full_too(m: Monitor) -> None:
    m.advertise(f"{FIRST}/31", "fd00:10:4:11::/64")
    m.lab.kubectl("annotate", "ipaddresspools.metallb.io", "home", "-n", NAMESPACE, f"metallb.io/reserved-addresses={SECOND}/32")
    m.lab.wait_for("the address is reserved", lambda: m.lab.pool_status("home").get("withheldIPv4") == 1)
    m.serve("one")
    m.lab.service("two", m.lab.web)
    m.assert_alerts("AddressPoolExhausted")


def test_only_the_pool_that_a_service_waits_for_is_exhausted(m: Monitor) -> None:
    use_up_ipv4(m)
    m.lab.pool("office", "10.4.12.0/31", autoAssign=False)
    m.lab.kubectl("annotate", "ipaddresspools.metallb.io", "office", "-n", NAMESPACE, "metallb.io/reserved-addresses=10.4.12.0/31")
    m.lab.wait_for("the addresses are reserved", lambda: m.lab.pool_status("office").get("withheldIPv4") == 2)
    m.lab.service("fixed", m.lab.web, annotations={"metallb.io/loadBalancerIPs": "10.4.12.0"})
    m.wait_shown("Pending Services", 1)
    m.assert_alerts()
    m.lab.service("any", m.lab.web, annotations={"metallb.io/address-pool": "office"})
    m.assert_alerts("AddressPoolExhausted")
    assert [labels["pool"] for labels, _ in m.prometheus.query("count_over_time(ALERTS{pool!=''}[1h])")
            if labels["alertstate"] == "firing"] == ["office"]


def test_lost_ip_fires_only_for_its_service(m: Monitor) -> None:
    m.advertise(f"{FIRST}/29")
    m.serve("web")
    m.lab.service("never", m.lab.web, annotations={"metallb.io/address-pool": "hone"})
    m.assert_alerts()
    m.lab.kubectl("patch", "ipaddresspools.metallb.io", "home", "-n", NAMESPACE, "--type=merge", "-p",
                  '{"spec": {"addresses": ["10.4.12.0/29"]}}')
    m.assert_alerts("ServiceLostIP")
    assert [alert["labels"]["service"] for alert in m.prometheus.firing_alerts()] == ["default/web"]


def test_dashboard_shows_each_family_of_a_pool(m: Monitor) -> None:
    use_up_ipv4(m)
    m.lab.pool("office", "10.4.12.0/29", autoAssign=False)
    m.wait_shown("Used", {"home IPv4": 1, "home IPv6": 0, "office IPv4": 0})
    m.wait_shown("Free IPs (IPv4)", 8)
    free = m.shown("Free")
    assert free.pop("home IPv6") > 2 ** 52 and free == {"home IPv4": 0, "office IPv4": 8}
    m.assert_alerts()


def test_invalid_pool_is_not_full(m: Monitor) -> None:
    """One pool is invalid from the start, and one becomes invalid while a Service has one of its IPs."""
    m.lab.kubectl("delete", "validatingwebhookconfigurations", "--all")
    m.advertise(f"{FIRST}/28")
    m.serve("web")
    m.lab.pool("reversed", "10.4.12.9-10.4.12.1")
    m.assert_alerts("StaleConfig")
    m.wait_shown("Used", {"home IPv4": 1 / 16})
    m.wait_shown("Free IPs (IPv4)", 15)
    m.lab.kubectl("patch", "ipaddresspools.metallb.io", "home", "-n", NAMESPACE, "--type=merge", "-p",
                  '{"spec": {"addresses": ["10.4.11.15-10.4.11.0"]}}')
    m.assert_alerts("StaleConfig")
    m.wait_shown("Free IPs (IPv4)", 0)
    m.wait_shown("Free", NO_DATA)
    m.wait_shown("Used", NO_DATA)


# ---- another host has an address of the pool ----


def test_skipped_address_is_no_conflict(m: Monitor) -> None:
    m.connect_printer(FIRST)
    m.advertise(f"{FIRST}/28")
    m.lab.service("web", m.lab.web)
    m.lab.wait_for("the Service works on the next address", lambda: m.lab.client.tcp(SECOND))
    m.assert_alerts()


def test_conflict_alert_lasts_as_long_as_the_conflict(m: Monitor) -> None:
    m.connect_printer(FIRST)
    m.advertise(f"{FIRST}/28")
    m.lab.service("web", m.lab.web, annotations={"metallb.io/loadBalancerIPs": FIRST})
    m.wait_alerts("AddressConflict", "AddressNotAnnounced")
    time.sleep(12 * MINUTE_S)
    firing = '(count(ALERTS{alertname="MetalLBAddressConflict",alertstate="firing"}) or vector(0))'
    assert m.prometheus.value(f"min_over_time({firing}[{12 * MINUTE_S}s:1s])") == 1
    m.assert_alerts("AddressConflict", "AddressNotAnnounced")
    m.lab.sandbox.run(["ip", "-n", "printer", "addr", "delete", f"{FIRST}/20", "dev", "eth0"])
    m.wait_alerts()


def test_claim_of_an_announced_ip_is_a_conflict(m: Monitor) -> None:
    m.advertise(f"{FIRST}/28")
    ip = m.serve("web")
    m.prometheus.wait_value("sum(metallb_layer2_conflicts_total)", 0)
    with RawSocket(m.lab.sandbox) as s:
        s.send(arp(network.CLIENT.mac, ip, ip))
    m.assert_alerts("AddressConflict")
    assert [f"({ip})" in a["annotations"]["description"] for a in m.prometheus.firing_alerts()] == [True]


def test_occupied_ip_that_is_announced_anyway_fails_the_self_test(m: Monitor) -> None:
    for speaker in m.lab.speakers.values():
        speaker.restart(args=["--conflict-policy=warn", "--self-test-interval=1"])
    m.prometheus.wait_value('sum(metallb_memberlist_members{state="alive"})', 4)
    printer = m.connect_printer(FIRST)
    m.advertise(f"{FIRST}/28")
    m.lab.service("web", m.lab.web)
    m.prometheus.wait_value("count(metallb_layer2_conflicts_total)", 1)
    with RawSocket(m.lab.sandbox, printer) as s:  # its replies to the self-test do not reach the owner, but its own requests do
        s.send(arp(printer.mac, FIRST, network.CLIENT.ip))
    m.assert_alerts("AddressAnsweredWrong", "AddressConflict")
    replies = set(m.lab.client.who_has(FIRST))
    assert m.lab.addresses("web") == [FIRST] and printer.mac in replies and len(replies) == 2


# ---- announcements ----


def test_ip_without_an_advertisement(m: Monitor) -> None:
    m.lab.pool("home", f"{FIRST}/28")
    m.lab.service("web", m.lab.web)
    m.assert_alerts("AddressNotAnnounced")
    m.wait_shown("Not announced", 1)


def test_split_brain(m: Monitor) -> None:
    m.advertise(f"{FIRST}/28")
    m.serve("web")
    for node in m.lab.nodes:
        m.lab.switch("bridge", "link", "set", "dev", node.name, "isolated", "on")
    m.assert_alerts("AddressTwoMACs", "SpeakerWithoutPeers")


def test_frequent_failovers(m: Monitor) -> None:
    m.advertise(f"{FIRST}/28")
    ip = m.serve("web")
    for _ in range(4):
        started = time.monotonic()
        owner = m.lab.node_of_mac(m.lab.client.wait_owner(ip))
        owner.power_off()
        assert m.lab.client.wait_owner(ip) != owner.mac
        owner.power_on()
        time.sleep(started + 5 * MINUTE_S + 1 - time.monotonic())
    m.assert_alerts("TakeoversFrequent")


def test_shared_ip_counts_once(m: Monitor) -> None:
    m.advertise(f"{FIRST}/28")
    for name, port in (("web", 80), ("mail", 25)):
        assert m.serve(name, port=port, annotations={"metallb.io/allow-shared-ip": "key"}) == FIRST
    m.prometheus.wait_value("count(metallb_speaker_announced)", 2)
    m.wait_shown("Announced", 1)
    m.wait_shown("Not announced", 0)
    assert list(m.shown("IPs by node").values()) == [1]
    m.assert_alerts()


def test_ip_that_no_bgp_session_carries_is_not_announced(m: Monitor) -> None:
    router = new_router(m.lab, "bird")
    router.configure()
    bgp.peer(m.lab, router)
    m.lab.pool("routed", "10.33.1.0/24", "fd00:10:33::/120")
    bgp.advertisement(m.lab)
    m.lab.service("v4", m.lab.web)
    m.lab.wait_announced()
    m.assert_alerts()
    m.lab.service("v6", m.lab.web, ipFamilies=["IPv6"])
    wait_condition(m.lab, "NoPeer", name="v6")
    m.assert_alerts("AddressNotAnnounced")
    m.wait_shown("Announced", 1)
    m.wait_shown("Not announced", 1)
    router.kill()
    wait_condition(m.lab, "NoSession", name="v4")
    m.assert_alerts("AddressNotAnnounced", "BGPSessionDown")
    m.wait_shown("Announced", 0)
    m.wait_shown("Not announced", 2)
    m.prometheus.wait_value('sum(metallb_speaker_addresses{reason="announced"}) or vector(0)', 0)
    m.lab.delete_service("v6")
    router.configure()
    m.wait_alerts()
    m.prometheus.wait_value('sum(metallb_speaker_addresses{reason="announced"})', 2)


# ---- a component is down ----


def test_all_speakers_are_down(m: Monitor) -> None:
    m.wait_shown("Not announced", 0)
    m.advertise(f"{FIRST}/28")
    m.serve("one")
    m.serve("two")
    for speaker in m.lab.speakers.values():
        speaker.kill()
    m.wait_shown("Not announced", 2)
    m.assert_alerts("AddressNotAnnounced")
    m.lab.controller.restart(args=["--speakers=false"])
    m.prometheus.wait_value("metallb_controller_speakers_enabled_bool + on () sum(metallb_allocator_addresses_in_use_total)", 2)
    m.wait_shown("Not announced", 0)
    m.lab.controller.kill()
    m.wait_shown("Not announced", NO_DATA)


def test_controller_is_down(m: Monitor) -> None:
    m.advertise(f"{FIRST}/28")
    m.serve("one")
    m.wait_shown("Pending Services", 0)
    m.lab.controller.kill()
    m.lab.service("two", m.lab.web)
    m.wait_shown("Pending Services", NO_DATA)
    m.wait_shown("Not announced", 0)
    m.assert_alerts("ControllerDown")
    m.lab.controller.start()
    m.wait_alerts()


# ---- without the Prometheus Operator ----


def test_advice_for_annotated_pods_leads_to_metrics() -> None:
    (advice,) = re.findall(r"Without\s+the\s+Prometheus\s+Operator,.*?\.\s", (ROOT / "docs/metrics.md").read_text(), re.S)
    found = render(nested(dict.fromkeys(re.findall(r"`([\w.]+)=true`", advice), True)))
    with cluster(found, NAMESPACE) as lab:
        prometheus = Prometheus(lab, [annotated_pods_config(lab)])
        prometheus.wait_up(3)
        prometheus.wait_value("sum(metallb_k8s_client_config_loaded_bool)", 3)
