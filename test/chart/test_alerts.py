# SPDX-License-Identifier: Apache-2.0
"""Evaluates each alert of the chart with promtool, on series that must fire the alert and on similar series that must not. Every
case runs in each set-up of Prometheus that changes the labels of the series."""

import functools
import itertools
import json
import re
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import yaml

from test.chart.chart import CHART, UPSTREAM_VERSIONS, chart_with_reused_values, render
from test.lab.lab import tool
from test.lab.monitoring import dashboard, expression, panel

RULE: dict[str, Any] = {"prometheus": {"prometheusRule": {"enabled": True}}}
CTL = 'job="metallb-controller-monitor-service",instance="c",namespace="metallb-system",pod="c-1",container="controller"'
SPK = 'job="metallb",namespace="metallb-system",pod="s-{0}",container="speaker",instance="{0}"'
A, B, C = (SPK.format(n) for n in "abc")
A_AGAIN = A.replace('job="metallb"', 'job="kubernetes-pods"')
USED, TOTAL = "metallb_allocator_addresses_in_use_total", "metallb_allocator_addresses_total"
DAY = 86400

type Series = dict[str, str]


def announced(target: str, ip: str = "10.0.0.1", values: str = "1x60", protocol: str = "layer2", service: str = "web") -> Series:
    return {f'metallb_speaker_announced{{{target},ip="{ip}",node="n",protocol="{protocol}",service="default/{service}"}}': values}


def session(protocol: str = "bgp", **values: str) -> Series:
    return {f'metallb_{protocol}_{name}{{{A},peer="10.0.0.254:179"}}': samples for name, samples in values.items()}


def prefixes(up: int, sent: str) -> Series:
    """Returns a session that should carry three prefixes."""
    return session(session_up=f"{up}x20", pending_prefixes_total="3x20", announced_prefixes_total=sent)


def known(target: str, reason: str, n: int) -> Series:
    return {f'metallb_speaker_addresses{{{target},reason="{reason}"}}': f"{n}x60"}


def members(target: str, n: int) -> Series:
    return {f'metallb_memberlist_members{{{target},state="alive"}}': f"{n}x60"}


def conflicts(values: str, scraped: str) -> Series:
    return {f'metallb_layer2_conflicts_total{{{A},ip="10.0.0.1"}}': values, f"metallb_k8s_client_updates_total{{{A}}}": scraped}


def failovers(values: str) -> Series:
    return {f'metallb_layer2_taken_total{{{A},cause="died"}}': values}


def writes(code: str, verb: str, values: str) -> Series:
    return {f'metallb_k8s_api_requests_total{{{CTL},code="{code}",verb="{verb}",resource="services"}}': values}


def used(values: str, pool: str = "web", target: str = CTL) -> Series:
    return {f'{USED}{{{target},pool="{pool}"}}': values}


def total(n: int, pool: str = "web", target: str = CTL) -> Series:
    return {f'{TOTAL}{{{target},pool="{pool}"}}': f"{n}x2000"}


def family(name: str, in_use: int, size: int, target: str = CTL) -> Series:
    return {f'metallb_allocator_{name}_addresses_in_use_total{{{target},pool="web"}}': f"{in_use}x60",
            f'metallb_allocator_{name}_addresses_total{{{target},pool="web"}}': f"{size}x60"}


def pool(v4: tuple[int, int], v6: tuple[int, int] = (0, 0)) -> Series:
    """Returns all series of a pool. Each family is given as (in use, size)."""
    return {**family("ipv4", *v4), **family("ipv6", *v6), **used(f"{v4[0] + v6[0]}x60"), **total(v4[1] + v6[1])}


def pending(reason: str, n: int = 1, target: str = CTL) -> Series:
    return {f'metallb_controller_services_pending{{{target},reason="{reason}"}}': f"{n}x60"}


def waiting(n: int = 1, pool: str = "web") -> Series:
    return {f'metallb_allocator_services_waiting_bool{{{CTL},pool="{pool}"}}': f"{n}x60"}


def loaded(target: str, values: str = "1x90") -> Series:
    return {f"metallb_k8s_client_config_loaded_bool{{{target}}}": values}


def controller(is_leader: bool) -> Series:
    return {f"metallb_controller_leader{{{CTL}}}": f"{int(is_leader)}x60", f"metallb_k8s_client_config_loaded_bool{{{CTL}}}": "1x60"}


def reserved_ips(n: int, pool: str = "web") -> Series:
    """Returns the series of reserved addresses. The pool total already excludes them, so a rule must not subtract them again."""
    return {f'metallb_allocator_addresses_withheld{{{CTL},pool="{pool}"}}': f"{n}x2000"}


def expiry(values: str) -> Series:
    return {f'metallb_tls_certificate_expiry_seconds{{{A},listener="metrics"}}': values}


# These two series are present unless a case overrides them.
A_SPEAKER = f"metallb_layer2_owned_addresses{{{A}}}"
LEADER = f"metallb_controller_leader{{{CTL}}}"
IPV4_IS_FULL = pool((2, 2), (0, 1000))
OTHER_CTL = CTL.replace('"c"', '"d"').replace("c-1", "d-1")
FULL = {"MetalLBAddressPoolExhausted", "MetalLBAddressPoolUsage75Percent", "MetalLBAddressPoolUsage85Percent",
        "MetalLBAddressPoolUsage95Percent"}
# Each case: series with one sample a minute, the minute to evaluate, and the exact set of alerts that fire.
CASES: dict[str, tuple[Series, int, set[str]]] = {
    "stale": ({f"metallb_k8s_client_config_stale_bool{{{A}}}": "1x5"}, 2, {"MetalLBStaleConfig"}),
    "stale for a moment": ({f"metallb_k8s_client_config_stale_bool{{{A}}}": "0 1 0 0"}, 2, set()),
    "stale, somebody else's": ({'metallb_k8s_client_config_stale_bool{job="other"}': "1x5"}, 2, set()),
    "not loaded": ({f"metallb_k8s_client_config_loaded_bool{{{CTL}}}": "0x5"}, 2, {"MetalLBConfigNotLoaded"}),
    "loaded": ({f"metallb_k8s_client_config_loaded_bool{{{CTL}}}": "1x5"}, 2, set()),
    "the controller is gone": ({**loaded(A), **loaded(CTL, "1 stale"), LEADER: "1 stale"}, 80, {"MetalLBControllerDown"}),
    "the controller is gone, and there is no speaker": ({**loaded(CTL, "1 stale"), LEADER: "1 stale"}, 30, {"MetalLBControllerDown"}),
    "only a standby": ({LEADER: "0x90"}, 80, {"MetalLBControllerDown"}),
    "the controller restarts": ({**loaded(A), LEADER: "1 1 1 1 stale _ _ 1x9"}, 6, set()),
    "a leader and a standby": ({**loaded(A), f"metallb_controller_leader{{{OTHER_CTL}}}": "0x90"}, 10, set()),
    "MetalLB's controller runs": ({**loaded(CTL), **total(16), LEADER: "1 stale"}, 10, set()),
    "another installation has only speakers": (loaded(B.replace("metallb-system", "other")), 10, set()),
    "full": ({**used("16x5"), **total(16)}, 2, FULL),
    "full, as two controllers say": (
        {**used("16x5"), **total(16), **used("16x5", target=OTHER_CTL), **total(16, target=OTHER_CTL)}, 2, FULL),
    "full in one of two clusters": ({**used("16x5"), **total(16), **used("1x5", target=CTL + ',cluster="b"'),
                                     **total(999, target=CTL + ',cluster="b"'), **announced(A + ',cluster="b"')}, 2, FULL),
    "full but for a reserved one": ({**used("3x5"), **total(3), **reserved_ips(1)}, 2, FULL),
    "IPv4 is full, and a Service waits": ({**IPV4_IS_FULL, **pending("full"), **waiting()}, 2, {"MetalLBAddressPoolExhausted"}),
    "IPv6 is full, and a Service waits": (
        {**pool((0, 100), (2, 2)), **pending("full"), **waiting()}, 2, {"MetalLBAddressPoolExhausted"}),
    "the rest of IPv4 is reserved": ({**IPV4_IS_FULL, **pending("withheld"), **waiting()}, 2, {"MetalLBAddressPoolExhausted"}),
    "all is reserved, and a Service waits": ({**pool((0, 0)), **pending("withheld"), **waiting()}, 2, {"MetalLBAddressPoolExhausted"}),
    "IPv4 is full, and no Service waits": ({**IPV4_IS_FULL, **pending("full", 0), **waiting(0)}, 2, set()),
    "a Service waits for another reason": ({**IPV4_IS_FULL, **pending("noPool"), **waiting(0)}, 2, set()),
    "a Service waits for a reserved IP": ({**IPV4_IS_FULL, **pending("withheld"), **waiting(0)}, 2, set()),
    "a Service waits in another cluster": ({**IPV4_IS_FULL, **pending("full", target=CTL + ',cluster="b"')}, 2, set()),
    "a Service waits, and this pool lacks IPv6": ({**pool((1, 16)), **pending("full")}, 2, set()),
    "a Service waits, and this pool lacks IPv4": ({**pool((0, 0), (1, 16)), **pending("full")}, 2, set()),
    "an invalid pool": ({**pool((0, 0)), **pending("full")}, 2, set()),
    "a pool without addresses, of which a Service still has one": (pool((1, 0)), 2, set()),
    "one left beside a reserved one": ({**used("2x5"), **total(3), **reserved_ips(1)}, 2, set()),
    "80 percent of what may be given out": ({**used("60x5"), **total(75), **reserved_ips(25)}, 0, {"MetalLBAddressPoolUsage75Percent"}),
    "filling up, half of it reserved": (
        {**used("0+1x600"), **total(1500), **reserved_ips(1500)}, 400, {"MetalLBAddressPoolExhaustionPredicted"}),
    "80 percent": ({**used("80x5"), **total(100)}, 0, {"MetalLBAddressPoolUsage75Percent"}),
    "75 percent": ({**used("75x5"), **total(100)}, 2, set()),
    "filling up": ({**used("0+1x600"), **total(1500)}, 400, {"MetalLBAddressPoolExhaustionPredicted"}),
    "filling up slowly": ({**used("0+0.1x600"), **total(400)}, 400, set()),
    "filled at the start, then at rest": ({**used("0+1x60 60x600"), **total(100)}, 300, set()),
    "it stopped growing three hours ago": ({**used("0+1x200 200x300"), **total(300)}, 400, set()),
    "no history yet": ({**used("0+1x100"), **total(1000)}, 100, set()),
    "emptying": ({**used("900-1x600"), **total(1000)}, 400, set()),
    "nobody announces": (known(A, "noAdvertisement", 1), 3, {"MetalLBAddressNotAnnounced"}),
    "no speaker runs": ({**used("1x9"), **total(16), A_SPEAKER: "1 stale"}, 4, {"MetalLBAddressNotAnnounced"}),
    "none is needed": ({**used("0x9"), **total(16), A_SPEAKER: "0 stale"}, 4, set()),
    "MetalLB's speakers run": ({**used("1x9"), **total(16), **announced(B), A_SPEAKER: "1 stale"}, 4, set()),
    "one of two is announced": (
        {**known(A, "announced", 1), **known(A, "noCandidate", 1), **announced(A)}, 3, {"MetalLBAddressNotAnnounced"}),
    "a Service waits for an address": (
        {**known(A, "announced", 1), **known(A, "noIPAllocated", 2), **announced(A)}, 3, set()),
    "each is announced somewhere": (
        {**known(A, "announced", 1), **known(A, "notOwner", 1), **known(B, "announced", 1), **known(B, "notOwner", 1),
         **announced(A), **announced(B, "10.0.0.2")}, 3, set()),
    "a speaker that has just started": (
        {**known(A, "announced", 1), **known(B, "notOwner", 0), **announced(A)}, 3, set()),
    "a gap in a take-over": ({**known(B, "notOwner", 1), **announced(A, values="1 stale"),
                              **announced(B, values="_ _ 1x60")}, 4, set()),
    "two announce": ({**announced(A), **announced(B)}, 2, {"MetalLBAddressTwoMACs"}),
    "two installations announce": ({**announced(A), **announced(B.replace("metallb-system", "other"))}, 2, {"MetalLBAddressTwoMACs"}),
    "a shared IP": ({**known(A, "announced", 2), **announced(A), **announced(A, service="mail")}, 3, set()),
    "two jobs scrape one speaker": (
        {**known(A, "announced", 1), **announced(A), **members(A, 1),
         **known(A_AGAIN, "announced", 1), **announced(A_AGAIN), **members(A_AGAIN, 1)}, 3, set()),
    "two addresses": ({**announced(A), **announced(B, "10.0.0.2")}, 2, set()),
    "a wrong answer": ({f"metallb_layer2_selftest_wrong{{{A}}}": "0 1x10"}, 5, {"MetalLBAddressAnsweredWrong"}),
    "a wrong answer for a moment": ({f"metallb_layer2_selftest_wrong{{{A}}}": "0 1 0x10"}, 5, set()),
    "a foreign claim": ({f'metallb_layer2_conflicts_total{{{A},ip="10.0.0.1"}}': "0 0 1x10"}, 4, {"MetalLBAddressConflict"}),
    "a claim before a new IP's first scrape": (conflicts("_ _ 1x10", scraped="1x12"), 4, {"MetalLBAddressConflict"}),
    "such a claim long ago": (conflicts("_ _ 1x60", scraped="1x62"), 30, set()),
    "a new IP without a claim": (conflicts("_ _ 0x10", scraped="1x12"), 4, set()),
    "an old claim in a new Prometheus": (conflicts("_ _ 1x10", scraped="_ _ 1x10"), 4, set()),
    "an old claim after missed scrapes": (conflicts("1 1 _ _ 1x10", scraped="1 1 _ _ 1x10"), 8, set()),
    "a foreign claim long ago": ({f'metallb_layer2_conflicts_total{{{A},ip="10.0.0.1"}}': "0 0 1x60"}, 30, set()),
    "an occupied address is skipped": ({f"metallb_layer2_strangers_total{{{A}}}": "0 0 1x10",
                                        f'metallb_speaker_addresses{{{A},reason="conflict"}}': "_ _ 1 stale"}, 2, set()),
    "another host blocks an IP": (known(A, "conflict", 1), 30, {"MetalLBAddressConflict", "MetalLBAddressNotAnnounced"}),
    "a flapping node": ({f'metallb_layer2_taken_total{{{A},cause="died"}}': "0 1 1 1 1 1 1 1 1 2 2 2 2 2 2 2 3 3 3 3 3 4x30"},
                        40, {"MetalLBTakeoversFrequent"}),
    "the speaker restarts before each failover": (failovers("1 " + "1 0 1 1 1 " * 4), 21, {"MetalLBTakeoversFrequent"}),
    "three failovers": (failovers("0x4 1x4 2x5 3x30"), 30, set()),
    "a node with many addresses ends": ({f'metallb_layer2_taken_total{{{A},cause="died"}}': "0 0 100x60"}, 30, set()),
    "rolling updates": ({f'metallb_layer2_taken_total{{{A},cause="left"}}': "0+1x60"}, 40, set()),
    "alone": ({**members(A, 1), **members(B, 2), **members(C, 2)}, 3, {"MetalLBSpeakerWithoutPeers"}),
    "the only one": (members(A, 1), 3, set()),
    "all together": ({**members(A, 2), **members(B, 2)}, 3, set()),
    "BGP from every node, beside layer 2": (
        {**known(A, "announced", 1), **announced(A), **announced(A, protocol="bgp"), **announced(B, protocol="bgp")}, 3, set()),
    "a BGP session is down": (prefixes(0, "0x20"), 10, {"MetalLBBGPSessionDown"}),
    "a BGP session is down for a moment": (session(session_up="1 1 0 1"), 2, set()),
    "a BGP session flaps": (session(session_down_events="0x30 1 2 3 4x30"), 40, {"MetalLBBGPSessionFlapping"}),
    "three resets": (session(session_down_events="0x30 1 2 3x30"), 40, set()),
    "a route is not sent": (prefixes(1, "2x20"), 10, {"MetalLBBGPRoutesPending"}),
    "routes are sent late": (prefixes(1, "0 1 2 3x20"), 6, set()),
    "BFD is down": (session("bfd", session_up="0x5"), 3, {"MetalLBBFDSessionDown"}),
    "BFD comes up": (session("bfd", session_up="0 0 1x5"), 3, set()),
    "a Service has lost its IP": (
        {f'metallb_controller_service_lost_ip{{{CTL},service="default/web"}}': "1x15 stale"}, 0, {"MetalLBServiceLostIP"}),
    "that has ended": ({f'metallb_controller_service_lost_ip{{{CTL},service="default/web"}}': "1x15 stale"}, 17, set()),
    "a Service is too large": ({f"metallb_controller_services_oversized{{{CTL}}}": "1x5"}, 3, {"MetalLBObjectTooLarge"}),
    "an object is unreadable": ({f"metallb_k8s_informer_bad_objects_total{{{A}}}": "1x5"}, 3, {"MetalLBObjectTooLarge"}),
    "it was unreadable long ago": ({f"metallb_k8s_informer_bad_objects_total{{{A}}}": "1x90"}, 80, set()),
    "writes fail": (writes("403", "patch", "0+1x60"), 20, {"MetalLBAPIWritesFailing"}),
    "no answer to writes": (writes("error", "update", "0+1x60"), 20, {"MetalLBAPIWritesFailing"}),
    "one write failed": (writes("500", "patch", "0 0 1x60"), 13, set()),
    "conflicts": (writes("409", "update", "0+1x60"), 20, set()),
    "writes work": (writes("200", "patch", "0+1x60"), 20, set()),
    "reads fail": (writes("403", "list", "0+1x60"), 20, set()),
    "a certificate ends in a day": (expiry(f"{DAY}x60"), 12, {"MetalLBCertificateExpires"}),
    "there is none": (expiry("0x60"), 12, {"MetalLBCertificateExpires"}),
    "the files hold another one that is wrong": (
        {**expiry(f"{30 * DAY}x60"), f'metallb_tls_certificate_ok_bool{{{A},listener="metrics"}}': "0x60"}, 12,
        {"MetalLBCertificateExpires"}),
    "a certificate for a month": (expiry(f"{30 * DAY}x60"), 12, set())}


def group(values: dict[str, Any] = RULE, chart: Path = CHART) -> list[dict[str, Any]]:
    return render(values, chart=chart).get("PrometheusRule")["spec"]["groups"]


@pytest.fixture(scope="module")
def groups() -> list[dict[str, Any]]:
    return group()


def promtool(directory: Path, groups: list[dict[str, Any]], tests: list[dict[str, Any]]) -> subprocess.CompletedProcess[str]:
    (directory / "rules.yaml").write_text(yaml.safe_dump({"groups": groups}))
    (directory / "tests.yaml").write_text(json.dumps(
        {"rule_files": [str(directory / "rules.yaml")], "evaluation_interval": "1m", "tests": tests}))
    return subprocess.run([tool("promtool"), "test", "rules", str(directory / "tests.yaml")], capture_output=True, text=True,
                          timeout=120)


def assert_query(directory: Path, groups: list[dict[str, Any]], series: Series, query: str, expected: dict[str, float],
                 minute: int = 2) -> None:
    """`expected` has the value of each result, by its labels."""
    r = promtool(directory, groups, [{
        "interval": "1m", "input_series": [{"series": s, "values": v} for s, v in series.items()],
        "promql_expr_test": [{"expr": query, "eval_time": f"{minute}m",
                              "exp_samples": [{"labels": labels, "value": value} for labels, value in expected.items()]}]}])
    assert r.returncode == 0, r.stdout + r.stderr


def with_label(series: Series, name: str, value: str) -> Series:
    """Adds a label to the series that lack it."""
    return {s if re.search(f'[{{,]{name}="', s) else s.replace("}", f',{name}="{value}"}}'): v for s, v in series.items()}


def without_honor_labels(series: Series) -> Series:
    """The label `service` of the target displaces that of the metric."""
    return with_label({s.replace(",service=", ",exported_service="): v for s, v in series.items()}, "service", "metallb-monitor-service")


def with_other_jobs(series: Series) -> Series:
    return {re.sub(r'job="metallb[^"]*"', 'job="network"', s): v for s, v in series.items()}


HEALTHY = {s: f"{v.split('x')[0]}x600" for s, v in {
    **controller(True), **pool((1, 9999)), **known(A, "announced", 1), **announced(A), **members(A, 1), A_SPEAKER: "1x"}.items()}


def in_three_clusters(series: Series) -> Series:
    """All clusters use the same names and addresses. Two of them have the series, and the third is healthy."""
    return {**with_label(series, "cluster", "one"), **with_label(series, "cluster", "two"), **with_label(HEALTHY, "cluster", "healthy")}


@dataclass
class SetUp:
    relabel: Callable[[Series], Series] = dict
    monitor: dict[str, Any] = field(default_factory=dict)  # the values of the ServiceMonitor
    clusters: tuple[str, ...] = ("",)  # those in which the alerts of a case fire


SET_UPS = {"default": SetUp(),
           "several clusters": SetUp(in_three_clusters, clusters=("one", "two")),
           "no honorLabels": SetUp(without_honor_labels),
           "jobLabel": SetUp(with_other_jobs, {"jobLabel": "team"})}


def monitored(kind: str = "serviceMonitor", **monitor: Any) -> dict[str, Any]:
    return {"prometheus": {**RULE["prometheus"], "rbacPrometheus": False, kind: {"enabled": True, **monitor}}}


@functools.cache
def groups_of(set_up: str) -> list[dict[str, Any]]:
    return group(monitored(**SET_UPS[set_up].monitor))


def case(name: str, groups: list[dict[str, Any]], set_up: str = "default") -> dict[str, Any]:
    series, minute, firing = CASES[name]
    series = SET_UPS[set_up].relabel({A_SPEAKER: "0x600", LEADER: "1x600", **series})
    severity = {r["alert"]: r["labels"]["severity"] for g in groups for r in g["rules"]}
    expected = [f'{{alertname="{a}", severity="{severity[a]}", cluster="{c}"}}'.replace(', cluster=""', "")
                for a in sorted(firing) for c in SET_UPS[set_up].clusters]
    return {"name": name, "interval": "1m", "input_series": [{"series": s, "values": v} for s, v in series.items()],
            "promql_expr_test": [{
                "expr": 'max by (alertname, severity, cluster) (ALERTS{alertstate="firing"})', "eval_time": f"{minute}m",
                "exp_samples": [{"labels": labels, "value": 1} for labels in expected]},
                # An AlertmanagerConfig routes only the alerts of its namespace.
                {"expr": 'ALERTS{namespace=""}', "eval_time": f"{minute}m", "exp_samples": []}]}


@pytest.mark.parametrize("name", CASES)
@pytest.mark.parametrize("set_up", SET_UPS)
def test_alert_fires_only_in_its_cases(set_up: str, name: str, tmp_path: Path) -> None:
    r = promtool(tmp_path, groups_of(set_up), [case(name, groups_of(set_up), set_up)])
    assert r.returncode == 0, r.stdout + r.stderr


@pytest.mark.parametrize("monitor", [{"jobLabel": "team"}, {"jobLabel": ""},
                                     {"relabelings": [{"targetLabel": "job", "replacement": "network"}]}], ids=str)
@pytest.mark.parametrize("kind", ["serviceMonitor", "podMonitor"])
def test_every_way_to_rename_the_job_gives_the_same_rules(kind: str, monitor: dict[str, Any]) -> None:
    assert group(monitored(kind, **monitor)) == groups_of("jobLabel") != groups_of("default")


def test_other_relabelings_do_not_change_the_rules() -> None:
    assert group(monitored(relabelings=[{"targetLabel": "cluster", "replacement": "one"}, {"action": "keep"}])) == groups_of("default")


@pytest.mark.parametrize("set_up", ["default", "no honorLabels"])
def test_split_brain_alert_names_the_service(set_up: str, tmp_path: Path) -> None:
    assert_query(tmp_path, groups_of(set_up), SET_UPS[set_up].relabel(CASES["two announce"][0]),
                 'count by (service) (ALERTS{alertname="MetalLBAddressTwoMACs"})', {'{service="default/web"}': 1})


BACKING_OFF = [2 ** n for n in range(9)]


@pytest.mark.parametrize("pauses,fires", [
    ([*BACKING_OFF, *[360] * 20], True), ([*BACKING_OFF, 512, *[600] * 12], True), ([2] * 30, False), ([0], False)],
    ids=["Services", "pools", "the API server restarts", "one"])
def test_write_alert_keeps_firing_during_backoff(pauses: list[int], fires: bool, groups: list[dict[str, Any]],
                                                 tmp_path: Path) -> None:
    """`pauses` are the seconds between failed writes. The alert either fires within 20 minutes and stays for two hours, or never fires."""
    failures = [120 + at for at in itertools.accumulate(pauses)]
    values = " ".join(str(sum(at <= 60 * minute for at in failures)) for minute in range(121))
    span = "min_over_time({}[100m:1m])" if fires else "max_over_time({}[2h:1m])"
    r = promtool(tmp_path, groups, [{
        "interval": "1m", "input_series": [{"series": s, "values": v} for s, v in writes("403", "patch", values).items()],
        "promql_expr_test": [{"expr": span.format('(count(ALERTS{alertstate="firing"}) or vector(0))'), "eval_time": "2h",
                              "exp_samples": [{"labels": "{}", "value": int(fires)}]}]}])
    assert r.returncode == 0, r.stdout + r.stderr


@pytest.mark.parametrize("values,fires", [
    (monitored(), True), (monitored("podMonitor"), True), (RULE, False),
    (monitored(relabelings=[{"targetLabel": "namespace", "replacement": "network"}]), False),
    (monitored(metricRelabelings=[{"action": "keep", "sourceLabels": ["__name__"], "regex": "metallb_bgp_.*"}]), False)],
    ids=["serviceMonitor", "podMonitor", "no monitor", "another namespace label", "dropped metrics"])
def test_controller_without_any_series_is_down_only_if_the_chart_has_it_scraped(values: Any, fires: bool, tmp_path: Path) -> None:
    assert_query(tmp_path, group(values), {}, 'count by (namespace) (ALERTS{alertname="MetalLBControllerDown",alertstate="firing"})',
                 {'{namespace="metallb-system"}': 1} if fires else {}, 6)


@pytest.mark.parametrize("values,alerts", [("_ _ 1x90", 0), ("_ _ 1 stale", 1)], ids=["healthy", "down"])
def test_new_cluster_label_is_no_second_cluster(values: str, alerts: int, tmp_path: Path) -> None:
    series = {**loaded(CTL, "1 stale"), LEADER: "1 stale", **with_label({**loaded(CTL, values), LEADER: values}, "cluster", "one")}
    assert_query(tmp_path, groups_of("default"), series, "count(ALERTS) or vector(0)", {"{}": alerts}, 20)


@pytest.mark.parametrize("values", [
    {**RULE, "controller": {"enabled": False}}, {**RULE, "controller": {"webhookMode": "onlywebhook"}},
    {"prometheus": {"prometheusRule": {"enabled": True, "controllerDown": {"enabled": False}}}}], ids=["disabled", "webhook", "alert"])
def test_no_alert_about_a_controller_that_is_not_meant_to_assign(values: dict[str, Any]) -> None:
    assert "MetalLBControllerDown" not in {r["alert"] for r in group(values)[0]["rules"]}


def test_failover_between_two_intervals_counts(groups: list[dict[str, Any]], tmp_path: Path) -> None:
    """Scrapes are at half past each minute, and the counter grows between the last one of an interval and the first of the next."""
    (series,) = failovers("")
    values = " ".join(f"_ {min(minute // 5, 4)}" for minute in range(30))
    r = promtool(tmp_path, groups, [{
        "interval": "30s", "input_series": [{"series": series, "values": values}],
        "promql_expr_test": [{"expr": 'count(ALERTS{alertname="MetalLBTakeoversFrequent"})', "eval_time": "28m",
                              "exp_samples": [{"labels": "{}", "value": 1}]}]}])
    assert r.returncode == 0, r.stdout + r.stderr


def test_one_new_service_predicts_nothing(groups: list[dict[str, Any]], tmp_path: Path) -> None:
    assert_query(tmp_path, groups, {**used("5x400 6x400"), **total(11), A_SPEAKER: "0x800"}, "count_over_time(ALERTS[13h])", {}, 800)


@pytest.mark.parametrize("series", [pool((2, 2)), IPV4_IS_FULL, pool((0, 100), (2, 2))], ids=["pool", "ipv4", "ipv6"])
def test_excluded_pool_is_never_exhausted(series: Series, tmp_path: Path) -> None:
    own = group({"prometheus": {"prometheusRule": {"enabled": True, "addressPoolExhausted": {"excludePools": "w.*"}}}})
    assert_query(tmp_path, own, {**series, **pending("full"), **waiting()}, 'ALERTS{alertname="MetalLBAddressPoolExhausted"}', {})


def test_only_the_pool_that_a_service_waits_for_is_exhausted(groups: list[dict[str, Any]], tmp_path: Path) -> None:
    assert_query(tmp_path, groups, {**IPV4_IS_FULL, **pending("full"), **waiting(0), **waiting(1, "office")},
                 'count by (pool) (ALERTS{alertname="MetalLBAddressPoolExhausted"})', {'{pool="office"}': 1})


def test_each_alert_has_a_case(groups: list[dict[str, Any]]) -> None:
    rules = {r["alert"] for g in groups for r in g["rules"]}
    assert rules == {*firing for _, _, firing in CASES.values()}


@pytest.mark.parametrize("name", ["full, as two controllers say", "IPv4 is full, and a Service waits"])
def test_pool_alert_labels_and_annotations(name: str, groups: list[dict[str, Any]], tmp_path: Path) -> None:
    """A pool alert has all labels that do not tell the replicas of the controller apart."""
    series, _, _ = CASES[name]
    annotations = {"summary": "Pool web has run out of IPv4 or IPv6 addresses",
                   "description": "New Services that need such an IP from web stay pending. "
                                  "Add addresses to the pool, or delete unused Services."}
    r = promtool(tmp_path, groups, [{
        "interval": "1m", "input_series": [{"series": s, "values": v} for s, v in series.items()],
        "alert_rule_test": [{"eval_time": "2m", "alertname": "MetalLBAddressPoolExhausted", "exp_alerts": [
            {"exp_labels": {"severity": "critical", "pool": "web", "namespace": "metallb-system", "container": "controller",
                            "job": "metallb-controller-monitor-service"}, "exp_annotations": annotations}]}]}])
    assert r.returncode == 0, r.stdout + r.stderr


def query_of(title: str, target: int = 0, cluster: str = ".*") -> str:
    return expression(panel(title)["targets"][target], cluster)


@pytest.mark.parametrize("reserved", [reserved_ips(1), {}], ids=["withheld", "none"])
def test_dashboard_shows_assignable_addresses(reserved: Series, tmp_path: Path) -> None:
    usable = 3 if reserved else 4
    for title, labels, value in (("Free IPs (IPv4)", "{}", usable - 3), ("Free", '{pool="web"}', usable - 3),
                                 ("Used", '{pool="web"}', 3 / usable)):
        assert_query(tmp_path, [], {**pool((3, usable), (1, 1000)), **reserved}, query_of(title), {labels: value})


@pytest.mark.parametrize("title,value", [("Used", 0.25), ("Free", 3)])
def test_dashboard_shows_only_the_families_of_a_pool(title: str, value: float, tmp_path: Path) -> None:
    for target, series in enumerate((pool((1, 4)), pool((0, 0), (1, 4)))):
        assert_query(tmp_path, [], series, query_of(title, target), {'{pool="web"}': value})
        assert_query(tmp_path, [], series, query_of(title, 1 - target), {})


def speakers_enabled(is_enabled: bool) -> Series:
    return {f"metallb_controller_speakers_enabled_bool{{{CTL}}}": f"{int(is_enabled)}x60"}


UNANNOUNCED: dict[str, tuple[Series, int | None]] = {
    "pending": ({**known(A, "noIPAllocated", 2), **loaded(A)}, 0),
    "one of one": ({**known(A, "noIPAllocated", 2), **known(A, "noCandidate", 1)}, 1),
    "one of two": ({**known(A, "announced", 1), **known(A, "noCandidate", 1), **announced(A)}, 1),
    "a shared IP": ({**known(A, "announced", 2), **announced(A), **announced(A, service="mail")}, 0),
    "two jobs": ({**known(A, "announced", 1), **known(A_AGAIN, "announced", 1), **announced(A), **announced(A_AGAIN)}, 0),
    "no speaker": ({**controller(True), **speakers_enabled(True), **pool((3, 16))}, 3),
    "speakers are disabled": ({**controller(True), **speakers_enabled(False), **pool((3, 16))}, 0),
    "MetalLB's speakers": ({**controller(True), **pool((3, 16)), **announced(A)}, 2),
    "no pool": (controller(True), 0),
    "only a standby": (controller(False), None),
    "no configuration": (loaded(A, "0x60"), None)}


@pytest.mark.parametrize("name", UNANNOUNCED)
@pytest.mark.parametrize("set_up", SET_UPS)
def test_dashboard_counts_unannounced_ips(set_up: str, name: str, tmp_path: Path) -> None:
    series, unannounced = UNANNOUNCED[name]
    for cluster in SET_UPS[set_up].clusters:
        assert_query(tmp_path, [], SET_UPS[set_up].relabel(series), query_of("Not announced", cluster=cluster or ".*"),
                     {} if unannounced is None else {"{}": unannounced})


@pytest.mark.parametrize("title,value", [("IPs in use", 7), ("Free IPs (IPv4)", 10000), ("Announced", 3), ("Not announced", 4),
                                         ("Pending Services", 2)])
def test_dashboard_adds_up_all_clusters(title: str, value: int, tmp_path: Path) -> None:
    series = {**controller(True), **pool((3, 4)), **pending("full"), **known(A, "notOwner", 3), **announced(A)}
    stat = next(p for p in dashboard()["panels"] if p["title"] == title)  # a graph further down may have the same title
    assert_query(tmp_path, [], in_three_clusters(series), expression(stat["targets"][0]), {"{}": value})


def test_leader_of_one_cluster_does_not_stand_in_for_another(tmp_path: Path) -> None:
    series = {**with_label(HEALTHY, "cluster", "healthy"), **with_label(loaded(A), "cluster", "one")}
    assert_query(tmp_path, [], series, query_of("Pending Services"), {})
    assert_query(tmp_path, [], series, query_of("Pending Services", cluster="healthy"), {"{}": 0})


def targets() -> list[dict[str, Any]]:
    return [*p.get("targets", []) for p in dashboard()["panels"]]


def test_every_query_follows_the_cluster_variable() -> None:
    """Only .* also matches the series that lack the label."""
    (variable,) = (v for v in dashboard()["templating"]["list"] if v["name"] == "cluster")
    assert (variable["includeAll"], variable["allValue"], variable["current"]["value"]) == (True, ".*", "$__all")
    for target in targets():
        assert not re.findall(r'\b(?:metallb|process)_\w+\b(?!\{cluster=~"\$cluster")', target["expr"]), target


def test_no_query_merges_equal_names_of_two_clusters() -> None:
    for target in targets():
        for labels in re.findall(r"\b(?:by|on) \((.*?)\)", target["expr"]):
            assert "cluster" in labels or not re.search(r"\b(pool|ip|node|instance)\b", labels), target
        assert "{{cluster}}" in target["legendFormat"] or not re.search("{{(pool|ip|node|instance)}}", target["legendFormat"]), target


@pytest.mark.parametrize("set_up", ["default", "no honorLabels"])
def test_table_of_announcements_names_the_service(set_up: str, tmp_path: Path) -> None:
    assert_query(tmp_path, [], SET_UPS[set_up].relabel(announced(A)), query_of("Announcements"),
                 {'{ip="10.0.0.1",node="n",service="default/web"}': 1})


@pytest.mark.parametrize("series,expected", [
    (controller(True), {"{}": 0}), ({**controller(True), **pending("full", 2)}, {"{}": 2}),
    ({**controller(False), **pending("full", 0)}, {})], ids=["none", "two", "only a standby"])
def test_dashboard_counts_pending_services_only_with_a_leader(series: Series, expected: dict[str, float], tmp_path: Path) -> None:
    assert_query(tmp_path, [], series, query_of("Pending Services"), expected)


def test_dashboard_plots_only_reasons_for_not_announcing(tmp_path: Path) -> None:
    series = {**known(A, "announced", 3), **known(B, "notOwner", 3), **known(B, "noEndpoints", 1)}
    assert_query(tmp_path, [], series, query_of("IPs that a node does not announce, by reason"),
                 {'{reason="notOwner"}': 3, '{reason="noEndpoints"}': 1})


def test_rates_work_with_one_scrape_a_minute() -> None:
    """Grafana makes $__rate_interval four times the min step. Without one it assumes 15 s, and the range holds only one sample."""
    assert {t.get("interval") for t in targets() if "$__rate_interval" in t["expr"]} == {"1m"}


def test_certificates_expire_in_days() -> None:
    """Grafana converts its unit "d" to weeks and years."""
    assert panel("Days until certificates expire")["fieldConfig"]["defaults"]["unit"] == "suffix: days"


def test_gauge_of_the_pools_runs_from_empty_to_full() -> None:
    """Without limits, Grafana fills the bar of the fullest pool. Its default threshold is 80, which a ratio never reaches."""
    defaults = panel("Used")["fieldConfig"]["defaults"]
    assert (defaults["min"], defaults["max"]) == (0, 1)
    assert [(s["color"], s["value"]) for s in defaults["thresholds"]["steps"]] == [("green", None), ("orange", 0.75), ("red", 0.95)]


def test_no_data_is_not_green() -> None:
    """Grafana shows "No data" in the color of the first threshold."""
    panels = dashboard()["panels"]
    colored = [p for p in panels if p["type"] == "stat" and p["options"]["colorMode"] != "none"]
    assert {p["fieldConfig"]["defaults"]["thresholds"]["steps"][0]["color"] for p in colored} == {"text"}


def test_values_customize_the_rules(groups: list[dict[str, Any]], tmp_path: Path) -> None:
    rules: dict[str, Any] = {"enabled": True, "addressTwoMACs": {"enabled": False}, "takeoversFrequent": {"spans": 9},
                             "addressNotAnnounced": {"excludeReasons": "noEndpoints", "labels": {"team": "net"}},
                             "addressPoolExhaustionPredicted": {"excludePools": "lab-.*"}}
    own = group({"prometheus": {"prometheusRule": rules}})
    found = {r["alert"]: r for g in own for r in g["rules"]}
    assert "MetalLBAddressTwoMACs" not in found
    assert found["MetalLBTakeoversFrequent"]["expr"].endswith(">= 9")
    assert found["MetalLBAddressNotAnnounced"]["labels"] == {"severity": "warning", "team": "net"}
    assert 'reason!~"noEndpoints"' in found["MetalLBAddressNotAnnounced"]["expr"]
    assert 'pool!~"lab-.*"' in found["MetalLBAddressPoolExhaustionPredicted"]["expr"]
    quiet = case("nobody announces", groups)
    quiet["input_series"][-1]["series"] = quiet["input_series"][-1]["series"].replace("noAdvertisement", "noEndpoints")
    quiet["promql_expr_test"][0]["exp_samples"] = []
    r = promtool(tmp_path, own, [quiet])
    assert r.returncode == 0, r.stdout + r.stderr


def test_alerts_name_the_memberlist_port_in_use() -> None:
    rules = group({**RULE, "speaker": {"memberlist": {"mlBindPort": 7000}}})[0]["rules"]
    assert {r["alert"] for r in rules if "port 7000 " in json.dumps(r)} == {"MetalLBAddressTwoMACs", "MetalLBSpeakerWithoutPeers"}
    assert "7946" not in json.dumps(rules)


@pytest.mark.parametrize("version", UPSTREAM_VERSIONS)
def test_rules_with_the_values_of_an_old_release(version: str, groups: list[dict[str, Any]], tmp_path: Path) -> None:
    old = {r["alert"] for g in group(RULE, chart_with_reused_values(version, tmp_path)) for r in g["rules"]}
    assert old == {r["alert"] for g in groups for r in g["rules"]}


def test_no_alert_about_announcing_without_speakers() -> None:
    rules = group({**RULE, "speaker": {"enabled": False}})[0]["rules"]
    assert not [r["alert"] for r in rules if re.search("metallb_(speaker|layer2|memberlist)_", r["expr"])]
    assert {r["alert"] for r in rules} == {*FULL, "MetalLBAddressPoolExhaustionPredicted", "MetalLBStaleConfig", "MetalLBConfigNotLoaded",
                                           "MetalLBAPIWritesFailing", "MetalLBCertificateExpires", "MetalLBObjectTooLarge",
                                           "MetalLBServiceLostIP",
                                           "MetalLBControllerDown"}


@pytest.mark.parametrize("values", [
    {**RULE, "speaker": {"bgp": {"enabled": False}}},
    {"prometheus": {"prometheusRule": {"enabled": True} | {
        key: {"enabled": False} for key in ("bgpSessionDown", "bgpSessionFlapping", "bgpRoutesPending", "bfdSessionDown")}}}])
def test_bgp_alerts_can_be_turned_off(values: dict[str, Any]) -> None:
    assert not [r["alert"] for r in group(values)[0]["rules"] if re.search("metallb_(bgp|bfd)_", r["expr"])]
