# SPDX-License-Identifier: Apache-2.0
"""Tests that no tenant's objects and no request take the programs past the memory limits of docs/operate.md, or cost others an IP."""

import contextlib
import http.client
import json
import re
import socket
import ssl
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from test.lab.api import METALLB
from test.lab.lab import NAMESPACE, Lab
from test.lab.programs import Program
from test.lab.sandbox import ROOT

LAB = {"nodes": 1, "webhooks": True, "api_args": ["--enable-aggregator-routing=true"]}
SERVICES = "/api/v1/namespaces/default/services"
NOT_FOR_KUBE_PROXY = {"service.kubernetes.io/service-proxy-name": "none"}  # its rules for a million IPs take 5 GiB and minutes
# The smallest row of the manual's table: the controller's request and limit, then the speaker's.
_, CONTROLLER_MIB, _, SPEAKER_MIB = map(int, re.findall(r"(\d+)Mi", re.findall(r"^\| 100 \|.*", (ROOT / "docs/operate.md").read_text(),
                                                                               re.M)[0]))


def peak_mib(program: Program) -> float:
    return int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{program.pid}/status").read_text())[0]) / 1024


@pytest.fixture(scope="module", autouse=True)
def webhook_is_routed(shared_lab: Lab) -> None:
    shared_lab.connect_webhooks()


@pytest.fixture(autouse=True)
def within_limits(lab: Lab) -> Iterator[None]:
    yield
    peaks = peak_mib(lab.controller), peak_mib(lab.speakers["node1"])
    print("peak MiB of the controller and the speaker:", peaks)
    assert peaks[0] < CONTROLLER_MIB and peaks[1] < SPEAKER_MIB


def restart(lab: Lab) -> None:
    for program in lab.programs():
        program.restart()
    for program in lab.programs():
        lab.wait_for(f"{program.name} is ready", lambda p=program: lab.program_ready(p), 60)


def labels(n: int) -> dict[str, str]:
    return {f"l{i}".ljust(20, "x"): "v" * 63 for i in range(n)}


def create(lab: Lab, name: str, **kw: Any) -> None:
    lab.api.create(SERVICES, lab.service_object(name, **kw))


def test_a_large_service_keeps_its_ip_and_stays_announced(lab: Lab, pool: str) -> None:
    lab.service("large", lab.web)
    ip = lab.wait_address("large")
    lab.api.patch(f"{SERVICES}/large", {"metadata": {"annotations": {"note": "<" * 250_000}, "labels": labels(9000)}})
    restart(lab)
    lab.service("other", lab.web)
    assert lab.wait_address("other") != ip and lab.addresses("large") == [ip]
    lab.wait_for("the Service has a Warning", lambda: any(e["reason"] == "ServiceTooLarge" for e in lab.events("large")))
    lab.wait_for("the Service is reachable", lambda: lab.client.tcp(ip, 80), 30)


def test_other_types_of_service_take_no_memory(lab: Lab, pool: str) -> None:
    for i in range(62):
        create(lab, f"labels{i}", type="ClusterIP", clusterIP="None", labels=labels(14_000))
    for i in range(11):
        create(lab, f"external{i}", type="ClusterIP", labels=NOT_FOR_KUBE_PROXY,
               externalIPs=[f"{20 + i}.{n >> 16}.{n >> 8 & 255}.{n & 255}" for n in range(100_000)])
    dense = lab.endpoint_slice_object("web", lab.web)
    dense["metadata"] |= {"name": "dense", "labels": {f"{n:x}": "" for n in range(100_000)}}
    lab.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", dense)
    restart(lab)
    lab.service("web", lab.web)
    lab.wait_address("web")


def test_large_services_delay_only_themselves(lab: Lab) -> None:
    for i in range(30):
        create(lab, f"large{i}", annotations={"note": "<" * 200_000})
    lab.pool("pool", "10.99.0.0/24")
    lab.wait_address("large0")
    begun = time.monotonic()
    create(lab, "other")
    lab.wait_address("other")
    assert time.monotonic() - begun < 2
    for i in range(30):
        lab.wait_address(f"large{i}", timeout=60)


def connect(lab: Lab) -> http.client.HTTPConnection:
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    connection = http.client.HTTPConnection("127.0.0.1")
    with lab.sandbox.in_netns(lab.cp.name):
        connection.sock = context.wrap_socket(socket.create_connection(("127.0.0.1", 9443), 20))
    return connection


def conversion(objects: str) -> str:
    return ('{"apiVersion":"apiextensions.k8s.io/v1","kind":"ConversionReview","request":{"uid":"u",'
            f'"desiredAPIVersion":"metallb.io/v1beta1","objects":[{objects}]}}}}')


def peer(padding: str) -> str:
    return f'{{"apiVersion":"metallb.io/v1beta2","kind":"BGPPeer","spec":{{"vrf":{padding}}}}}'


def test_no_number_of_requests_exceeds_the_limit(lab: Lab) -> None:
    members = ",".join(['"' + "k" * 17 + '":"' + "v" * 17 + '"'] * 9_900)
    bodies = ["{" + ",".join(['"":""'] * 1_000_000) + "}", "{" + ",".join([members] * 10) + "}",
              conversion(",".join([peer("{" + members + "}")] * 10)), conversion(",".join([peer('"' + "\x01" * 150_000 + '"')] * 26)),
              conversion(peer('"' + "\x01" * 60_000 + '"'))]
    paths = ["/convert", "/validate-metallb-io-v1beta1-ipaddresspool"]

    def send(connection: http.client.HTTPConnection, n: int) -> None:
        with contextlib.suppress(OSError):  # the server refuses most of them, and no response is read
            connection.request("POST", paths[n % 2], bodies[n % len(bodies)])

    for parallel in (1, 200):
        for first in range(0, 10 if parallel == 1 else 600, parallel):
            connections = [connect(lab) for _ in range(parallel)]
            with ThreadPoolExecutor(32) as pool:
                list(pool.map(send, connections, range(first, first + parallel)))
            time.sleep(0.3)
            for connection in connections:
                connection.close()


def test_a_list_of_1000_peers_converts(lab: Lab) -> None:
    peers = f"/apis/metallb.io/v1beta2/namespaces/{NAMESPACE}/bgppeers"
    lab.after_test.append(lambda: lab.api.delete(peers))
    lab.apply({"apiVersion": "metallb.io/v1beta2", "kind": "BGPPeer", "metadata": {"name": "rack", "namespace": NAMESPACE},
               "spec": {"myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.1", "holdTime": "9s", "connectTime": "5s",
                        "nodeSelectors": [{"matchLabels": {"rack": "none"}}]}})
    assert lab.api.items(f"{METALLB}/namespaces/{NAMESPACE}/bgppeers")
    connection = connect(lab)
    connection.request("POST", "/convert", conversion(",".join([json.dumps(lab.api.get(f"{peers}/rack"))] * 1000)))
    assert len(json.load(connection.getresponse())["response"]["convertedObjects"]) == 1000


CGROUPS = {"v2": "echo $0 >memory.max; echo anon 8000000 >memory.stat",
           "v1": "mkdir memory; echo $0 >memory/memory.limit_in_bytes; printf 'cache 1\\nrss 8000000\\n' >memory/memory.stat"}
PEAK = "import resource, subprocess, sys; subprocess.run(sys.argv[1:]); print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)"


@pytest.mark.parametrize("cgroup", CGROUPS)
def test_explain_stays_within_the_container_or_refuses(lab: Lab, cgroup: str, tmp_path: Path) -> None:
    def item(version: str, kind: str, name: str, namespace: str, **fields: Any) -> dict[str, Any]:
        return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": namespace}, **fields}

    def explain(n_services: int) -> subprocess.CompletedProcess:
        items = [item("metallb.io/v1beta1", "IPAddressPool", "p", NAMESPACE, spec={"addresses": ["10.0.0.0/16"]}),
                 item("metallb.io/v1beta1", "L2Advertisement", "a", NAMESPACE), *(item("v1", "Node", f"n{i}", "") for i in range(200))]
        items += [lab.service_object(f"s{i}", clusterIPs=["10.96.0.9"])
                  | {"status": {"loadBalancer": {"ingress": [{"ip": f"10.0.{i // 250}.{1 + i % 250}"}]}}} for i in range(n_services)]
        (tmp_path / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        script = f'mount -t tmpfs none /sys/fs/cgroup; cd /sys/fs/cgroup; {CGROUPS[cgroup]}; exec "$@"'
        return lab.sandbox.run(["unshare", "--mount", "sh", "-ec", script, str(CONTROLLER_MIB << 20), sys.executable, "-c", PEAK,
                                f"{lab.build}/controller", "explain", "status", "--from", f"{tmp_path}/cluster.json"], check=False)

    assert "10.0.0.1" in explain(10).stdout
    refused = explain(3000)
    assert "Run it with the plugin on another machine" in refused.stderr
    assert int(refused.stdout.split()[-1]) < CONTROLLER_MIB * 1024 * 2 / 3
