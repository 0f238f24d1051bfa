# SPDX-License-Identifier: Apache-2.0
"""Table tests of each .awk file with each awk, and of the lint check for the awk commands in scripts."""

import json
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml

from test.chart.chart import CHART, helm
from test.lab.lab import tool
from test.lint.awk import AWKS, findings
from test.lint.files import ROOT, sources

type Awk = Callable[..., str]


@pytest.fixture(params=AWKS)
def awk(request: pytest.FixtureRequest) -> Awk:
    def run(name: str, text: str, *operands: str | Path, options: tuple[str, ...] = ()) -> str:
        r = subprocess.run([tool(request.param), *options, "-f", ROOT / f"packaging/{name}.awk", *operands], input=text,
                           env={"LC_ALL": "C"}, capture_output=True, text=True)
        assert (r.returncode, r.stderr) == (0, "")
        return r.stdout.rstrip("\n")
    return run


def lines(text: str) -> str:
    return "".join(f"{line}\n" for line in text.split(",") if line)


def parts(directory: Path, **texts: str) -> list[str | Path]:
    """Writes each text to a file, and returns the operands that name them."""
    for part, text in texts.items():
        (directory / part).write_text(lines(text))
    return [operand for part in texts for operand in (f"part={part}", directory / part)]


def test_each_awk_file_has_a_test() -> None:
    assert [p.name for p in sources(".awk") if f"test_{p.stem.replace('-', '_')}" not in globals()] == []


@pytest.mark.parametrize("code,expected", [
    ("""awk -v name="$a" '$1 == name' "$file" other=1 -""", []),
    ("""x=$(cat | awk -v namespace="$a" '{ print }')""", ["gawk"]),
    ("awk '{ print }' file switch=1", ["gawk"]),
    ("filter_objects include=1 func=1", ["gawk"]),
    ("""awk '{ print gensub(/a/, "b", 1) }'""", ["mawk", "original-awk"]),
    ("peers_where '$1 =='", list(AWKS)),
    ("""sh -c "awk '{ print }'" """, ["this"]),
])
def test_the_lint_check(code: str, expected: list[str]) -> None:
    assert [text.split()[0] for _, text in findings(code)] == expected


@pytest.mark.parametrize("given,expected", [
    ("node 192.168.77.10", "192.168.77.240-192.168.77.250"),
    ("node fd00::1,node 10.4.3.11,subnet 10.4.0.0/20,subnet 10.4.3.11/32", "10.4.3.240-10.4.3.250"),
    ("node 10.0.0.245,node 10.0.0.238", "10.0.0.227-10.0.0.237"),
    ("node 10.0.0.70,subnet 10.0.0.0/28,subnet 10.0.0.64/26", "10.0.0.112-10.0.0.122"),
    ("node 203.0.113.10,subnet 203.0.113.8/29", "203.0.113.12-203.0.113.13"),
    ("node 10.0.0.1,subnet 10.0.0.0/30", ""),
    ("node fd00:1::11", "fd00:1::ff00-fd00:1::ff0f"),
    ("", ""),
])
def test_example_pool(awk: Awk, given: str, expected: str) -> None:
    assert awk("example-pool", lines(given)) == expected


@pytest.mark.parametrize("given,expected", [
    (r".a-b `c` d\n", r'\&.a\-b "c" d\en'),
    ("Flags:,  --from  FILE  reads it", r".SH FLAGS,.TP,\fB\&\-\-from\fR \&FILE,\&reads it."),
    ("Commands:,  why   explains", r".SH COMMANDS,.TP,\fB\&why\fR,\&explains."),
    ("Examples:,  why  web", r".SH EXAMPLES,.EX,\&why  web,.EE"),
    ("Exit code: 0 or 1", r".SH EXIT STATUS,\&0 or 1"),
])
def test_man_page(awk: Awk, given: str, expected: str) -> None:
    page = awk("man-page", lines(f"before,```sh,other,```,```text,{given},```,after"), options=("-v", "version=1.2.3"))
    assert '"metallb-c 1.2.3"' in page.splitlines()[0]
    assert f".SH DESCRIPTION\n{lines(expected)}.SH SEE ALSO" in page


@pytest.mark.parametrize("program,expected", [
    ("quay.io/metallb/speaker:v0.16.1", "MetalLB"), ("mirror:5000/metallb-controller@sha256:12", "MetalLB"),
    ("registry.example/speaker:latest,flag", "metallb-c"), ("local.invalid/metallb-c/speaker:latest", "MetalLB+metallb-c"),
    ("registry.example/speaker:v1.3.0-0123abcd", "MetalLB+metallb-c"),
])
def test_implementation(awk: Awk, program: str, expected: str) -> None:
    assert awk("lib/implementation", f"a program={program} b") == f"a {expected} b"


@pytest.mark.parametrize("path,kind,name,expected", [
    ("metallb/templates/speaker.yaml", "DaemonSet", "metallb-speaker", ""),
    ("metallb/charts/frr-k8s/templates/controller.yaml", "DaemonSet", "metallb-frr-k8s", ""),
    ("metallb/charts/metallb/templates/speaker.yaml", "DaemonSet", "metallb-speaker", "keys metallb"),
    ("all/charts/net/charts/lb/templates/speaker.yaml", "DaemonSet", "all-lb-speaker", "keys net lb"),
    ("metallb/templates/pools.yaml", "IPAddressPool", "home", "object IPAddressPool/home"),
    ("metallb/templates/bgp.yaml", "Secret", "password", "object Secret/password"),
    ("metallb/charts/frr-k8s/templates/webhooks.yaml", "Service", "frr-k8s-webhook-service", ""),
    *(("metallb/templates/mine.yaml", kind, name, f"object {kind}/{name}") for kind, name in (
        ("Service", "ingress-nginx-controller"), ("Deployment", "ingress-nginx-controller"), ("ClusterRole", "ingress-nginx"),
        ("Secret", "frr-password"), ("Secret", "metallb-frr-password"), ("ConfigMap", "metallb-memberlist-config"),
        ("CustomResourceDefinition", "routes.example.org"))),
])
def test_release(awk: Awk, path: str, kind: str, name: str, expected: str) -> None:
    assert awk("lib/release", f"---\n# Source: {path}\n{yaml.safe_dump(resource(kind, name))}") == expected


@pytest.mark.parametrize("file,secret,is_metallb", [
    ("controller", "metallb-webhook-cert", True), ("controller", "webhook-server-cert", True),
    ("controller", "mine", False), ("mine", "webhook-server-cert", False)])
def test_release_whose_controller_has_no_variables(awk: Awk, file: str, secret: str, is_metallb: bool) -> None:
    controller = resource("Deployment", "lb-metallb-controller", spec={"volumes": [{"name": "cert", "secret": {"secretName": secret}}]})
    found = awk("lib/release", f"---\n# Source: metallb/templates/{file}.yaml\n{yaml.safe_dump(controller)}")
    assert found == ("" if is_metallb else "object Deployment/lb-metallb-controller")


@pytest.mark.parametrize("more", [
    "prometheus.podMonitor.enabled=true,prometheus.prometheusRule.enabled=true,controller.replicas=2,fullnameOverride=other",
    "prometheus.serviceMonitor.enabled=true,speaker.serviceAccount.name=mine,controller.extraArgs[0]=--webhook-secret=mine",
    "speaker.enabled=false,networkpolicies.defaultDeny=true"])
def test_release_of_this_chart_has_no_object_of_the_user(awk: Awk, more: str) -> None:
    values = "ipAddressPools[0].name=a,ipAddressPools[0].addresses[0]=10.0.0.0/24,networkpolicies.enabled=true,rbac.keepMetalLB=true"
    values += f",prometheus.serviceAccount=a,prometheus.namespace=b,{more}"
    manifest = helm("template", "lb", str(CHART), "--no-hooks", "--kube-version=1.34.0", f"--set={values}").stdout
    assert "\nkind: IPAddressPool" in manifest and awk("lib/release", manifest) == ""


@pytest.mark.parametrize("services,before,now,elsewhere,expected", [
    ("a Cluster", "session r 1,bgp a,layer2 a", "session r 1,bgp a,layer2 a", "", ""),
    ("", "session r 0", "", "session r 0", "no BGP session with r"),
    ("", "", "session r 1", "", ""),
    ("a Cluster", "layer2 a", "bgp a", "", "no node announces a"),
    ("a Cluster", "layer2 a", "", "layer2 a", ""),
    ("a Cluster,b Cluster,c Local,d Local", "layer2 d,layer2 a,layer2 b,layer2 c", "", "layer2 b", "no node announces d, a, c"),
    ("a Cluster", "session r 1,layer2 a", "session r 0", "", "router r gets 0 of 1 routes"),
    ("", "layer2 a", "", "", ""),
    ("a Cluster web idle", "session r 1,bgp a,layer2 a", "session r 0", "", ""),
    ("", "session r 10", "session r 9", "", "router r gets 9 of 10 routes"),
    ("", "session r 9", "session r 10", "", ""),
    ("", "session r 1,bgp a", "session r 0", "", ""),
    ("a Local", "session r 1,bgp a", "session r 0", "bgp a", ""),
    ("a Local", "session r 1,bgp a", "session r 0", "", "router r gets 0 of 1 routes"),
    ("a Cluster", "session r 1,bgp a", "session r 0", "bgp a", "router r gets 0 of 1 routes"),
])
def test_compare(awk: Awk, tmp_path: Path, services: str, before: str, now: str, elsewhere: str, expected: str) -> None:
    assert awk("migration/compare", "", *parts(tmp_path, services=services, before=before, now=now, elsewhere=elsewhere)) == expected


@pytest.mark.parametrize("now,announced,excused,expected", [
    ("a Local web ready yes r", "a", "", ""),
    ("a Local web ready yes r", "b", "", "no node announces a of Service web"),
    ("a Local web idle yes r", "", "", ""),
    ("- Local web idle yes r", "", "", "Service web no longer has the IP a"),
    ("b Local web ready yes r,a Local other ready yes s", "a,b", "", "Service web no longer has the IP a"),
    ("b Local web ready yes changed", "b", "", ""),
    ("", "", "", ""),
    ("- Local web ready yes r", "", "web", ""),
])
def test_losses(awk: Awk, tmp_path: Path, now: str, announced: str, excused: str, expected: str) -> None:
    operands = parts(tmp_path, excused=excused, announced=announced, now=now, before="a Local web ready yes r")
    assert awk("migration/losses", "", *operands) == expected


@pytest.mark.parametrize("given,expected", [
    ({"controller": {"image": {"tag": "a"}}, "speaker": {"image": {"tag": "a"}, "logLevel": "debug"}}, {"speaker": {"logLevel": "debug"}}),
    ({"controller": {"image": {"tag": "a"}}, "frr-k8s": {"image": "b"}}, {"frr-k8s": {"image": "b"}}),
    ({"speaker": {"frr": {"image": {"tag": "a"}}, "image": {"pullSecrets": ["b"]}}}, {"speaker": {"frr": {"image": {"tag": "a"}}}}),
    (None, None),
])
def test_without_images(awk: Awk, given: dict | None, expected: dict | None) -> None:
    assert yaml.safe_load(awk("migration/without-images", yaml.safe_dump(given))) == expected


INFO = '{"level":"info","msg":"done"}'
CANNOT_START = r'{"caller":"main.c:1","error":"open \"a\": denied","level":"error","msg":"cannot start"}'


@pytest.mark.parametrize("log,expected", [
    (["flag provided but not defined: -x", "Usage of speaker:", "", "  -port int"], "flag provided but not defined: -x"),
    (["a warning", '{"level":"error","msg":"earlier"}', CANNOT_START, INFO], "cannot start: open 'a': denied"),
    (['{"level":"error","msg":"invalid level"}'], "invalid level"),
    (["a warning", CANNOT_START, "", "panic: nil map", "goroutine 1"], "panic: nil map"),
    ([INFO], ""),
    ([], ""),
])
def test_last_error(awk: Awk, log: list[str], expected: str) -> None:
    assert awk("migration/last-error", "".join(f"{line}\n" for line in log)) == expected


INVALID = r'{"controller":"ConfigReconciler","error":"peer \"a\" has vrf set","level":"error"}'
NOT_APPLIED = '{"error":"no session","level":"error","msg":"cannot apply","op":"setConfig"}'
NO_RETRY = '{"controller":"ConfigReconciler","event":"reload failed, no retry","level":"error"}'


@pytest.mark.parametrize("log,expected", [
    (['{"controller":"ConfigReconciler","error":"earlier","level":"error"}', INVALID, CANNOT_START, "a warning"], "peer 'a' has vrf set"),
    ([NOT_APPLIED, NO_RETRY], "cannot apply: no session"),
    ([CANNOT_START, '{"controller":"ConfigReconciler","level":"info","msg":"done"}'], ""),
])
def test_last_error_of_a_subject(awk: Awk, log: list[str], expected: str) -> None:
    assert awk("migration/last-error", "".join(f"{line}\n" for line in log), "only=ConfigReconciler|setConfig", "-") == expected


WITH_IPV6 = 'IPAddressPool p addresses "[fd00::/64]",BGPAdvertisement a - -'


@pytest.mark.parametrize("given,expected", [
    ('BFDProfile f - -,BFDProfile f echoMode "true"', "BFDProfile f"),
    ('BGPPeer r vrf "red"', "vrf in BGPPeer r"),
    ('BGPPeer r keepaliveTime "10s"', "keepaliveTime in BGPPeer r"),
    ('BGPPeer r keepaliveTime "0s",BGPPeer r peerAddress "10.0.0.1",BGPAdvertisement a communities "[1:2]"', ""),
    ('BGPPeer r peerAddress "fd00::1"', "an IPv6 address in BGPPeer r"),
    ('Community c communities "[map[name:a value:large:1:2:3]]"', "a large community in Community c"),
    (WITH_IPV6, "the IPv6 pool p in BGPAdvertisement a"),
    (f'{WITH_IPV6},BGPAdvertisement a ipAddressPools "[o p]"', "the IPv6 pool p in BGPAdvertisement a"),
    (f'{WITH_IPV6},BGPAdvertisement a ipAddressPools "[o pp]"', ""),
    ('IPAddressPool p addresses "[fd00::/64]",L2Advertisement a - -', ""),
])
def test_native(awk: Awk, given: str, expected: str) -> None:
    assert awk("migration/native", lines(given)) == expected


@pytest.mark.parametrize("ipv4,ipv6,expected", [
    ({}, {}, []),
    ({"10.0.0.1": {"pfxSnt": 12, "state": "Established"}, "10.0.0.2": {"pfxSnt": 1, "state": "Active"}}, {}, ["session 10.0.0.1 12"]),
    ({"fd00::1": {"state": "Established", "pfxSnt": 2}}, {"fd00::1": {"state": "Established", "pfxSnt": 3}}, ["session fd00::1 5"]),
    ({"eth0": {"state": "Established"}}, {}, ["session eth0 0"]),
])
def test_frr_sessions(awk: Awk, ipv4: dict, ipv6: dict, expected: list[str]) -> None:
    summary = json.dumps({"default": {"ipv4Unicast": {"peers": ipv4}, "ipv6Unicast": {"peers": ipv6}}})
    assert awk("migration/frr-sessions", summary.replace(" ", "").replace("{", "\n")).splitlines() == expected


@pytest.mark.parametrize("metrics,expected", [
    (['metallb_speaker_announced{ip="10.0.0.1",protocol="layer2",service="a"} 1',
      'metallb_speaker_announced{ip="10.0.0.1",protocol="layer2",service="b"} 1',
      'metallb_speaker_announced{ip="10.0.0.1",protocol="bgp"} 1',
      'metallb_speaker_announced{ip="10.0.0.2",protocol="bgp"} 0'], ["layer2 10.0.0.1", "bgp 10.0.0.1"]),
    (['metallb_speaker_awaiting_session{ip="fd00::1",protocol="bgp",service="a"} 1'], ["bgp fd00::1"]),
    (['metallb_build_info{version="1.3.0"} 1'], ["metallb-c"]),
    (["metallb_k8s_client_config_stale_bool 1"], ["invalid"]),
    (["metallb_k8s_client_config_stale_bool 0", 'metallb_bgp_session_up{peer="10.0.0.1:179"} 0'], []),
    (['metallb_bgp_session_up{peer="10.0.0.1:179"} 1', 'metallb_bgp_announced_prefixes_total{peer="10.0.0.1:179"} 1.2e+01',
      'metallb_bgp_session_up{peer="10.0.0.1:180"} 1', 'metallb_bgp_announced_prefixes_total{peer="10.0.0.1:180"} 3'],
     ["session 10.0.0.1 15"]),
    (['metallb_bgp_session_up{peer="[fd00::1]:179"} 1'], ["session fd00::1 0"]),
    (['metallb_bgp_session_up{peer="fd00::1"} 1', 'frrk8s_bgp_session_up{peer="fd00::1"} 1'], ["session fd00::1 0"]),
])
def test_metrics(awk: Awk, metrics: list[str], expected: list[str]) -> None:
    assert awk("migration/metrics", "\n".join(metrics)).splitlines() == expected


def resource(kind: str, name: str, **fields: object) -> dict:
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **fields}


OBJECTS = [resource("DaemonSet", "speaker", spec={"selector": {}}), resource("ServiceAccount", "speaker"),
           resource("Service", "web", spec={"type": "LoadBalancer"}), resource("Service", "web-2", spec={"type": "ClusterIP"})]


@pytest.mark.parametrize("is_list", [False, True])
@pytest.mark.parametrize("operand,selected", [
    ("only=", [0, 1, 2, 3]), ("only=Service|DaemonSet", [0, 2, 3]), ("except=Service", [0, 1]), ("named=web", [2]),
    ("except_workloads=speaker", [1, 2, 3]), ("only_load_balancers=1", [2]),
])
def test_objects(awk: Awk, is_list: bool, operand: str, selected: list[int]) -> None:
    text = yaml.safe_dump_all([resource("List", "", items=OBJECTS)] if is_list else OBJECTS)
    assert list(yaml.safe_load_all(awk("migration/objects", text, operand, "-"))) == [OBJECTS[i] for i in selected]


@pytest.mark.parametrize("operand,kind,given,expected", [
    ("only=", "Secret", {"data": {"key": "YQ=="}, "type": "Opaque"}, {"type": "Opaque"}),
    ("is_whole=1", "Secret", {"data": {"key": "YQ=="}}, {"data": {"key": "YQ=="}}),
    ("only=", "ConfigMap", {"data": {"uid": "größe"}, "status": {"a": [1]}}, {"data": {"uid": "größe"}}),
    ("only=", "Role", {"metadata": {"managedFields": [{"a": 1}, {"b": 2}], "name": "x", "uid": "u"}}, {}),
    ("only=", "Service", {"spec": {"clusterIP": "10.0.0.1", "clusterIPs": ["10.0.0.1"], "ports": [1]}}, {"spec": {"ports": [1]}}),
    ("only=", "Service", {"spec": {"clusterIP": "None"}}, {"spec": {"clusterIP": "None"}}),
    ("on_delete=x", "DaemonSet", {"spec": {"updateStrategy": {"rollingUpdate": {}}}}, {"spec": {"updateStrategy": {"type": "OnDelete"}}}),
    ("on_delete=y", "DaemonSet", {"spec": {"a": 1}}, {"spec": {"a": 1}}),
])
def test_changes_to_objects(awk: Awk, operand: str, kind: str, given: dict, expected: dict) -> None:
    text = yaml.safe_dump(resource(kind, "x", **given), allow_unicode=True)
    assert yaml.safe_load(awk("migration/objects", text, operand, "-")) == resource(kind, "x", **expected)
