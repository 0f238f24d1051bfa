# SPDX-License-Identifier: Apache-2.0
"""Checks the spelling of keys, nulls, and the forms of numbers and durations. The cases cover every key in files/keys.yaml."""

import functools
import json
import re
import runpy
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from test.chart import nulls
from test.chart.chart import (
    CHART,
    CHART_TESTS,
    ROOT,
    UPSTREAM_VERSIONS,
    chart_with_reused_values,
    helm,
    nested,
    render,
    render_error,
    umbrella,
)

KEYS: dict[str, dict[str, Any]] = yaml.safe_load((CHART / "files/keys.yaml").read_text())
NUMBERS = {path: rules for path, rules in KEYS.items() if rules}
# Values with which every number is rendered.
ENABLED: dict[str, Any] = {
    "prometheus.prometheusRule.enabled": True, "prometheus.podMonitor.enabled": True, "prometheus.rbacPrometheus": False,
    "networkpolicies.enabled": True, "ipAddressPools[].name": "a", "l2Advertisements[].name": "a", "bgpPeers[].name": "a",
    "bgpAdvertisements[].name": "a", "bfdProfiles[].name": "a"}


def example(path: str) -> int:
    """Returns a valid value. Ports differ from each other, except for those of the probes."""
    rules = NUMBERS[path]
    if rules["max"] == 65535:
        return 2000 if "Probe" in path else 2001 + list(NUMBERS).index(path)
    return int(min(120, rules["max"]))


def every_number(write: Callable[[int, str], Any]) -> dict[str, Any]:
    """Returns values that set every number to write(example, unit). A pool's fields are set in only one of their two places."""
    paths = [p for p in NUMBERS if ".spec." not in p and not p.startswith(("ipAddressPools[].preferred", "l2Advertisements[].serviceA"))]
    return nested({**ENABLED, **{path: write(example(path), NUMBERS[path].get("unit", "")) for path in paths}})


def leaves(values: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    if isinstance(values, dict):
        for key, value in values.items():
            yield from leaves(value, f"{path}.{key}".lstrip("."))
    elif isinstance(values, list):
        for item in values:
            yield from leaves(item, f"{path}[]")
    else:
        yield path, values


def test_table_of_keys_is_current() -> None:
    assert runpy.run_path(str(ROOT / "manifests/chart-keys"))["generate"]() == (CHART / "files/keys.yaml").read_text(), "make manifests"


def test_table_has_every_default_and_every_number() -> None:
    for path, value in leaves(yaml.safe_load((CHART / "values.yaml").read_text())):
        assert path in KEYS or ".labels." in path
        assert path in NUMBERS or type(value) not in (int, float), path
    assert not re.findall(r'"type": "(?:integer|number)"|\["(?:integer|number)", "null"\]', (CHART / "values.schema.json").read_text())


def test_every_template_reads_the_values_first() -> None:
    for path in (CHART / "templates").glob("[!_]*"):
        assert re.findall(r"\{\{(?!/\*).*", path.read_text())[0] == '{{- include "metallb.readValues" . }}', path.name


FORMS: dict[str, Callable[[int, str], Any]] = {
    "quoted": lambda n, unit: str(n),
    "with a leading zero and spaces": lambda n, unit: f" 0{n} ",
    "with its unit": lambda n, unit: f"{n}{unit.replace('duration', 's')}",
    "with another unit": lambda n, unit: {"s": f"{n * 1000}ms", "ms": f"{n / 1000}s", "duration": f"{n / 60} min"}.get(unit, n),
    "in words": lambda n, unit: {"s": f"1 Minute {n - 60} seconds", "ms": f"{n} milliseconds", "duration": f"{n} seconds"}.get(unit, n)}


@pytest.mark.parametrize("form", FORMS)
def test_every_number_may_be_written_in_any_form(form: str) -> None:
    assert render(every_number(FORMS[form])) == render(every_number(lambda n, _: n))


def test_forms_work_with_set_in_a_parent_chart_and_with_reused_values(tmp_path: Path) -> None:
    parent = helm("template", "m", str(umbrella(tmp_path / "a")), "--set", "metallb.speaker.failbackDelay=1m",
                  "--set", "metallb.speaker.restartGrace=7", "--set-string", "metallb.controller.replicas=3").stdout
    assert all(text in parent for text in ("--failback-delay=60\n", "--restart-grace=7\n", "replicas: 3\n"))
    reused = chart_with_reused_values("0.14.3", tmp_path / "b")
    assert "--failback-delay=60" in render({"speaker": {"failbackDelay": "1m"}}, chart=reused).container("DaemonSet")["args"]
    assert "Rename it to onConflict" in render_error({"controller": {"onconflict": "keep"}}, reused)


@pytest.mark.parametrize("path,given,flag", [
    ("controller.reuseDelay", "5m", "--reuse-delay=5m"), ("controller.reuseDelay", "5 minutes", "--reuse-delay=300s"),
    ("controller.reuseDelay", 30, "--reuse-delay=30s"), ("controller.reuseDelay", "1.5s", "--reuse-delay=1500ms"),
    ("controller.reuseDelay", "1w 1d 1h", "--reuse-delay=694800s"), ("controller.reuseDelay", "1y", "--reuse-delay=31536000s"),
    ("controller.reuseDelay", 0, None), ("speaker.gratuitousARPInterval", "30", "--gratuitous-arp-interval=30"),
    ("speaker.gratuitousARPInterval", 10000000, "--gratuitous-arp-interval=10000000"), ("speaker.gratuitousARPInterval", "0s", None),
    ("speaker.failbackDelay", "30s", "--failback-delay=30"), ("speaker.failbackDelay", "Never", "--failback-delay=never"),
    ("speaker.failbackDelay", "0s", "--failback-delay=0"), ("speaker.failbackDelay", "", None),
    ("speaker.failoverTimeMs", "1.1s", "--failover-time-ms=1100")])
def test_flags_of_durations(path: str, given: Any, flag: str | None) -> None:
    kind = "Deployment" if path.startswith("controller") else "DaemonSet"
    default = render().container(kind)["args"]
    assert [a for a in render(nested({path: given})).container(kind)["args"] if a not in default] == ([flag] if flag else [])


NULL_GROUPS = nulls.groups()


def chart_without_defaults(paths: list[str], directory: Path) -> Path:
    """Returns a chart that renders like `helm upgrade --reuse-values` after these keys were set to null."""
    defaults = nulls.defaults()
    for *parents, last in (path.split(".") for path in paths):
        functools.reduce(dict.__getitem__, parents, defaults).pop(last, None)
    copy = shutil.copytree(CHART, directory / "metallb")
    (copy / "values.yaml").write_text(yaml.safe_dump(defaults))
    return copy


def test_groups_of_nulls_have_every_kind_of_key() -> None:
    assert {"ipAddressPools", "speaker.extraArgs", "speaker.tolerations", "speaker.command", "speaker.labels", "fullnameOverride",
            "controller.securityContext", "tls.minVersion", "speaker.livenessProbe.port", "rbac.findOthers",
            "prometheus.prometheusRule.staleConfig.labels.severity"} <= {*paths for paths in NULL_GROUPS.values()}


@pytest.mark.parametrize("monitor", ["podMonitor", "serviceMonitor"])
@pytest.mark.parametrize("group", NULL_GROUPS)
def test_every_optional_key_may_stay_null(group: str, monitor: str, tmp_path: Path) -> None:
    """Helm drops a null together with the key's default. With --reuse-values that default is gone, so the chart gets the null."""
    reused = chart_without_defaults(NULL_GROUPS[group], tmp_path)
    switches = ("prometheus.prometheusRule", f"prometheus.{monitor}", "prometheus.grafanaDashboard", "networkpolicies", "seccomp")
    values = nested({**{f"{name}.enabled": True for name in switches}, "prometheus.rbacPrometheus": False, "controller.replicas": 2,
                     **dict.fromkeys(NULL_GROUPS[group])})
    assert render(values, chart=reused) == render(values)


RULE = "prometheus.prometheusRule"


def test_null_is_rejected_for_a_key_without_a_default() -> None:
    """Helm keeps such a null. Dropping the one of a nodeSelector label would put Pods on every node."""
    paths = ["speaker.nodeSelector.role", "controller.nodeSelector.role", "speaker.labels.team", "commonLabels.team", "speaker.wanConfig",
             "speaker.podAnnotations.note", "prometheus.grafanaDashboard.labels.team", f"{RULE}.staleConfig.labels.team",
             f"{RULE}.staleConfig.excludePools", f"{RULE}.addressPoolExhausted.excludeReasons", f"{RULE}.addressNotAnnounced.spans",
             f"{RULE}.takeoversFrequent.excludePools", f"{RULE}.addressPoolUsage.thresholds[].labels.severity", "ipAddressPools[].labels"]
    rejected = re.findall(r"at '/(\S+)': got null", render_error(nested(dict.fromkeys(paths))))
    assert sorted(rejected) == sorted(path.replace("[]", ".0").replace(".", "/") for path in paths)


def test_null_is_rejected_for_the_keys_of_the_subchart() -> None:
    output = render_error({"crds": {"enabled": None, "validationFailurePolicy": None}})
    assert "/crds/enabled" in output and "/crds/validationFailurePolicy" in output


def test_keep_may_stay_null_without_the_crds(tmp_path: Path) -> None:
    """The chart ignores this key, which the values of a release can still have."""
    values = {"crds": {"enabled": False, "keep": None}}
    assert render(values, chart=chart_without_defaults(["crds.keep"], tmp_path)) == render(values)


SELECTORS = ["ipAddressPools[].serviceAllocation.namespaceSelectors[]", "ipAddressPools[].serviceAllocation.serviceSelectors[]",
             *(f"{kind}[].{field}[]" for kind in ("l2Advertisements", "bgpAdvertisements")
               for field in ("ipAddressPoolSelectors", "nodeSelectors", "serviceSelectors")),
             "l2Advertisements[].preferredNodeSelectors[].preference", "bgpPeers[].nodeSelectors[]", "bgpPeers[].spec.nodeSelectors[]"]


@pytest.mark.parametrize("selector", SELECTORS)
def test_selector_label_needs_a_value(selector: str) -> None:
    """The cluster would store the selector without that label, so it could match everything."""
    def values(value: str | None) -> dict[str, Any]:
        return nested({f"{selector.split('.')[0]}.name": "a", f"{selector}.matchLabels": {"a": "b", "node-role.kubernetes.io/edge": value}})

    error = render_error(values(None))
    assert f'{selector.replace("[]", "[0]")}.matchLabels: the label "node-role.kubernetes.io/edge" has no value' in error
    assert '"node-role.kubernetes.io/edge": ""' in json.dumps(render(values("")))


@pytest.mark.parametrize("selector", SELECTORS)
def test_unknown_key_in_a_selector_is_rejected(selector: str) -> None:
    """The cluster would store the selector without that key, so it could match more."""
    def values(**fields: Any) -> dict[str, Any]:
        return nested({f"{selector.split('.')[0]}.name": "a", **{f"{selector}.{key}": value for key, value in fields.items()}})

    path, expression = selector.replace("[]", "[0]"), {"key": "role", "operator": "NotIn", "values": ["edge"]}
    error = render_error(values(matchLabels=None, role="edge"))
    assert f'{path}: unknown key "role"' in error and "indent it below matchLabels" in error
    error = render_error(values(matchExpressions=[expression, {**expression, "value": "edge"}]))
    assert f'{path}.matchExpressions[1]: unknown key "value"' in error and "key, operator, values" in error
    assert '"NotIn"' in json.dumps(render(values(matchLabels={"nodeSelectors": "a"}, matchExpressions=[expression])))


@pytest.mark.parametrize("parent,key", [
    ("ipAddressPools[].serviceAllocation", "matchLabels"), ("ipAddressPools[].spec.serviceAllocation", "namespaceSelector"),
    ("l2Advertisements[].preferredNodeSelectors[]", "matchLabels")])
def test_unknown_key_beside_a_selector_is_rejected(parent: str, key: str) -> None:
    error = render_error(nested({f"{parent.split('.')[0]}.name": "a", f"{parent}.{key}": {"team": "a"}}))
    assert f'{parent.replace("[]", "[0]")}: unknown key "{key}"' in error


def test_every_field_of_the_crds_around_a_selector_is_accepted() -> None:
    def fields(plural: str, name: str) -> dict[str, Any]:
        (version,) = render().get("CustomResourceDefinition", f"{plural}.metallb.io")["spec"]["versions"]
        schema = version["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"][name]
        return dict.fromkeys(schema.get("items", schema)["properties"])

    assert render({"ipAddressPools": [{"name": "a", "serviceAllocation": fields("ipaddresspools", "serviceAllocation")}],
                   "l2Advertisements": [{"name": "a", "nodeSelectors": [fields("l2advertisements", "nodeSelectors")],
                                         "preferredNodeSelectors": [fields("l2advertisements", "preferredNodeSelectors")]}]})


def test_null_in_a_list_is_kept() -> None:
    assert "ipAddressPools[0].typo: unknown field" in render_error({"ipAddressPools": [{"name": "a", "typo": None}]})


def test_default_labels_reserve_no_other_spelling() -> None:
    found = render(nested({f"{RULE}.enabled": True, f"{RULE}.staleConfig.labels.Severity": "a",
                           "prometheus.grafanaDashboard.enabled": True, "prometheus.grafanaDashboard.labels.grafana-dashboard": "b"}))
    assert found.get("PrometheusRule")["spec"]["groups"][0]["rules"][0]["labels"] == {"Severity": "a", "severity": "warning"}
    assert found.get("ConfigMap", "metallb-dashboard")["metadata"]["labels"]["grafana-dashboard"] == "b"


def test_percentages() -> None:
    found = render(nested({**ENABLED, "controller.replicas": 2, "controller.podDisruptionBudget.maxUnavailable": "50%",
                           "prometheus.prometheusRule.addressPoolUsage.thresholds[].percent": "87.5 %"}))
    assert found.get("PodDisruptionBudget")["spec"]["maxUnavailable"] == "50%" and "* 100 > 87.5'" in str(found.get("PrometheusRule"))


@pytest.mark.parametrize("path,given,fix", [
    ("speaker.failbackDelay", "soon", "whole seconds from 0 to 3600, as a number or as a duration such as 10s, or never"),
    ("speaker.failbackDelay", "2h", "from 0 to 3600"), ("speaker.failbackDelay", "500ms", "whole seconds"),
    ("speaker.failbackDelay", "1m 2 fortnights", "whole seconds"), ("speaker.failbackDelay", "1m30", "whole seconds"),
    ("speaker.failbackDelay", "-5s", "from 0"), ("speaker.restartGrace", "never", "whole seconds"),
    ("speaker.failoverTimeMs", "49", "whole milliseconds from 50 to 30000"), ("controller.reuseDelay", "367d", "to 31622400"),
    ("controller.reuseDelay", "0.5ms", "such as 1m30s"), ("controller.replicas", "2s", "a whole number"),
    ("controller.replicas", "2%", "a whole number"), ("controller.replicas", "1.5", "a whole number"),
    ("speaker.livenessProbe.periodSeconds", "", "whole seconds from 1"), ("speaker.livenessProbe.port", "99999", "1 to 65535"),
    ("speaker.livenessProbe.port", "", "1 to 65535"), ("networkpolicies.apiPort", "", "1 to 65535"),
    ("prometheus.prometheusRule.takeoversFrequent.spans", "", "1 to 12"),
    ("speaker.updateStrategy.rollingUpdate.maxUnavailable", "all", "or a percentage such as 25%"),
    ("prometheus.serviceMonitor.interval", "often", "seconds from 0, as"), ("speaker.announceRate", "4", "5 to 1000"),
    ("ipAddressPools[].serviceAllocation.priority", "high", "Use a whole number."),
    ("prometheus.prometheusRule.addressPoolUsage.excludePools", "*-lab", "regular expression"),
    ("prometheus.prometheusRule.addressNotAnnounced.excludeReasons", "(", "regular expression")])
def test_invalid_value_names_the_key_and_the_fix(path: str, given: str, fix: str) -> None:
    output = render_error(nested({**ENABLED, path: given}))
    assert f"{path.replace('[]', '[0]')}: " in output and fix in output, output


@pytest.mark.parametrize("timers,error", [
    ({"holdTime": "3 minutes"}, 'holdTime: "3 minutes" is not a duration'), ({"spec": {"keepaliveTime": "30"}}, "keepaliveTime: "),
    ({"holdTime": "2s"}, "at least 3s"), ({"keepaliveTime": "500ms"}, "at least 3s"), ({"holdTime": "-3s"}, "at least 3s"),
    ({"holdTime": "1m", "keepaliveTime": "61s"}, "longer than holdTime"), ({"connectTime": "0s"}, "from 1s"),
    ({"connectTime": "19h"}, "to 65535s"), ({"holdTime": "0"}, ""), ({"holdTime": "3s", "connectTime": "1s"}, ""),
    ({"holdTime": "1m30.5s", "keepaliveTime": "90000ms"}, ""), ({}, "")], ids=str)
def test_timers_of_a_peer_are_checked(timers: dict[str, Any], error: str) -> None:
    values = {"bgpPeers": [{"name": "r", "myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.1", **timers}]}
    if error:
        assert error in render_error(values)
    else:
        assert any(o["kind"] == "BGPPeer" for o in render(values))


@pytest.mark.parametrize("values,error", [
    ({"controller": {"onconflict": "keep"}}, "controller.onconflict: unknown key, which would have no effect. Rename it to onConflict"),
    ({"speaker": {"ignore-exclude-lb": True}}, "Rename it to ignoreExcludeLB"), ({"speaker": {"wan_config": False}}, "to wanConfig"),
    ({"speaker": {"failback delay": 0}}, "to failbackDelay"), ({"speaker": {"failback.delay": 0}}, "to failbackDelay"),
    ({"networkPolicies": {"enabled": True}}, "to networkpolicies"), ({"Speaker.Enabled": False}, "to speaker.enabled"),
    ({"speaker.enabled": False}, "speaker.enabled: a key that contains a dot has no effect. Write it as nested keys"),
    ({"l2Advertisements": [{"name": "a"}, {"name": "b", "nodeSelectors": [{"matchlabels": {"a": "b"}}]}]},
     "l2Advertisements[1].nodeSelectors[0].matchlabels: ")], ids=str)
def test_misspelled_key_is_rejected(values: dict[str, Any], error: str) -> None:
    assert error in render_error(values)


def test_every_key_is_checked(tmp_path: Path) -> None:
    """A copy of the chart prints the errors instead of failing at the first. It has no schema, which would stop at some of them."""
    chart = tmp_path / "metallb"
    shutil.copytree(CHART, chart, ignore=shutil.ignore_patterns("values.schema.json", "templates"))
    (chart / "templates").mkdir()
    (chart / "templates/_values.tpl").write_text((CHART / "templates/_values.tpl").read_text().replace("fail (", "println ("))
    (chart / "templates/errors.yaml").write_text('kind: Errors\nmetadata: {name: e}\ntext: {{ include "metallb.readValues" . | toJson }}')
    wrong = [re.sub(r"[^.]+$", lambda m: m[0].upper(), path) for path in KEYS]
    reported = re.findall(r"(\S+): unknown key", render(nested(dict.fromkeys(wrong, 1)), chart=chart).get("Errors")["text"])
    assert sorted(reported) == sorted(path.replace("[]", "[0]") for path in wrong)


def test_other_keys_are_not_ours_to_check() -> None:
    labels = {"Enabled": "a", "on_conflict": "b", "replicas": "c"}
    found = render({"controller": {"labels": labels, "onconflict": None, "other": {"Enabled": 1}}, "global": {"ImagePullSecrets": []}})
    assert labels.items() <= found.get("Deployment")["metadata"]["labels"].items()


@pytest.mark.parametrize("version", UPSTREAM_VERSIONS)
def test_metallb_values_with_quoted_numbers(version: str) -> None:
    text = (CHART_TESTS / f"values/{version}.yaml").read_text()
    values = yaml.safe_load(text)
    assert render(json.loads(json.dumps(values), parse_int=str)) == render(values)
