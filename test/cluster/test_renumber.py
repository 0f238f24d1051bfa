# SPDX-License-Identifier: Apache-2.0
"""Follows the sections below "Renumber a pool" in docs/addresses.md, which change some of its steps. test_tasks.py types the steps as they
are."""

import json
import subprocess
import time
from collections.abc import Iterator
from typing import Any

import pytest

from test.cluster import test_tasks
from test.cluster.churn import wait_rollout
from test.cluster.cluster import CORE, DEFAULT_TOLERATIONS, HOME_LAN, Cluster
from test.cluster.reader import Reader
from test.cluster.test_tasks import FIRST, MINIMAL, REQUEST, undisturbed
from test.cluster.traffic import traffic
from test.lab.doc_commands import blocks, run_doc_command
from test.lab.lab import NAMESPACE
from test.lab.process import NotYet

teams = test_tasks.teams

NEW_POOL, CLOSE_POOL, SECOND_SERVICE, SWITCH, DELETE_POOL = blocks("addresses.md", "Renumber a pool", "sh")
OLD6, NEW, NEW6 = "fd00:1::100", f"{HOME_LAN}.160", "fd00:1::200"
SHARING = {"metallb.io/allow-shared-ip": "key"}
GRACE_S = 4  # a Service loses an IP that is in no pool after 3 s


def attempt(cluster: Cluster, block: str) -> subprocess.CompletedProcess[str]:
    return run_doc_command(cluster, block, cluster.dir)


def paste(cluster: Cluster, *texts: str) -> None:
    for block in texts:
        r = attempt(cluster, block)
        assert r.returncode == 0, f"{block}: {r.stdout}{r.stderr}"


def edited(block: str, old: str, new: str) -> str:
    assert old in block
    return block.replace(old, new)


def wait_ips(cluster: Cluster, name: str, *ips: str, namespace: str = "default") -> None:
    cluster.wait_for(f"{name} has {ips}", lambda: (found := cluster.addresses(name, namespace)) == list(ips) or NotYet(found), 30)


def wait_served(cluster: Cluster, name: str, *ips: str, port: int = 80) -> None:
    wait_ips(cluster, name, *ips)
    for ip in ips:
        cluster.wait_response(ip, port)


def install(cluster: Cluster, configuration: str = MINIMAL) -> None:
    cluster.install()
    cluster.configure(text=configuration)
    cluster.deploy("web", [8080], replicas=3, tolerations=DEFAULT_TOLERATIONS)
    wait_rollout(cluster)


def create(cluster: Cluster, name: str, **fields: Any) -> None:
    cluster.apply(cluster.service_object(name, selector={"app": "web"}, **fields))


def delete_old_pool(cluster: Cluster) -> None:
    with undisturbed(cluster, NEW):
        paste(cluster, DELETE_POOL)
        time.sleep(GRACE_S)


@pytest.fixture
def dual_stack(cluster: Cluster) -> Iterator[None]:
    """The LAN has the manual's IPv6 subnet, and `web` has an IP of each family from the pool `home`."""
    def change_addresses(verb: str, *flags: str) -> None:
        for run, host in [*((node.exec, node.host) for node in cluster.nodes), (cluster.client.run, cluster.client.host)]:
            run("ip", "addr", verb, f"fd00:1::1:{host.number}/64", "dev", "eth0", *flags)

    change_addresses("add", "nodad")
    try:
        install(cluster)
        cluster.kubectl("patch", "ipaddresspools.metallb.io/home", "-n", NAMESPACE, "--type=json", "-p",
                        json.dumps([{"op": "add", "path": "/spec/addresses/-", "value": f"{OLD6}/120"}]))
        create(cluster, "web", ipFamilyPolicy="RequireDualStack")
        wait_served(cluster, "web", FIRST, OLD6)
        yield
    finally:
        change_addresses("del")


@pytest.mark.usefixtures("dual_stack")
def test_both_families(cluster: Cluster) -> None:
    with Reader(cluster, "addresses.md", "Renumber a dual-stack Service") as reader:
        with undisturbed(cluster, FIRST):
            paste(cluster, edited(NEW_POOL, ".190]", f'.190, "{NEW6}/120"]'), CLOSE_POOL)
            reader.type("kind: Service")
            wait_served(cluster, "web-new", NEW, NEW6)
        with traffic(cluster, NEW) as impact:
            reader.type("delete service web-new")
            wait_served(cluster, "web", NEW, NEW6)
    assert impact.broken == impact.moves == 0 and impact.outage_ms < 2500, impact
    delete_old_pool(cluster)
    wait_served(cluster, "web", NEW, NEW6)


@pytest.mark.usefixtures("dual_stack")
def test_only_ipv4(cluster: Cluster) -> None:
    ipv6_pool = edited(edited(NEW_POOL, "office", "home6"), f"{NEW}-{HOME_LAN}.190", f'"{OLD6}/120"')
    with undisturbed(cluster, FIRST):
        paste(cluster, edited(ipv6_pool, "<<EOF\n", f"<<EOF\n{MINIMAL}---\n"), NEW_POOL, CLOSE_POOL, SECOND_SERVICE)
        wait_served(cluster, "web-new", NEW)
        time.sleep(GRACE_S)
    assert cluster.addresses("web") == [FIRST, OLD6]
    paste(cluster, edited(SWITCH, NEW, f"{NEW},{OLD6}"))
    wait_served(cluster, "web", NEW, OLD6)
    delete_old_pool(cluster)
    wait_served(cluster, "web", NEW, OLD6)


def test_shared_ip(cluster: Cluster) -> None:
    ports = {"web": 80, "mail": 25}
    install(cluster)
    for name, port in ports.items():
        create(cluster, name, port=port, annotations=SHARING)
        wait_served(cluster, name, FIRST, port=port)
    with undisturbed(cluster, FIRST):
        paste(cluster, NEW_POOL, CLOSE_POOL)
        for name, port in ports.items():
            create(cluster, f"{name}-new", port=port, annotations={**SHARING, REQUEST: NEW})
            wait_served(cluster, f"{name}-new", NEW, port=port)
        time.sleep(1)
    with traffic(cluster, NEW) as impact, Reader(cluster, "addresses.md", "Renumber a shared IP") as reader:
        reader.type("delete service web-new mail-new")
        for name, port in ports.items():
            wait_served(cluster, name, NEW, port=port)
    assert impact.broken == impact.moves == 0 and impact.outage_ms < 2500, impact
    delete_old_pool(cluster)
    assert [cluster.addresses(name) for name in ports] == [[NEW], [NEW]]


@pytest.mark.usefixtures("teams")
def test_team_at_its_quota(cluster: Cluster) -> None:
    def wait_quota(used: int, hard: int) -> None:
        want = {"used": {"services.loadbalancers": str(used)}, "hard": {"services.loadbalancers": str(hard)}}
        cluster.wait_for(f"the quota is {used} of {hard}", lambda: (
            found := cluster.api.get(f"{CORE}/shop/resourcequotas/load-balancers")["status"]) == want or NotYet(found))

    install(cluster)
    paste(cluster, *blocks("addresses.md", "Give each team its pool", "sh"))
    wait_quota(0, 6)
    create(cluster, "web", namespace="shop")
    wait_ips(cluster, "web", f"{HOME_LAN}.200", namespace="shop")
    for n in range(5):
        create(cluster, f"s{n}", namespace="shop", annotations={"metallb.io/address-pool": "spare"})
    paste(cluster, edited(NEW_POOL, "]}", "], serviceAllocation: {priority: 10, namespaces: [shop]}}"), edited(CLOSE_POOL, "home", "shop"))
    second_service = edited(SECOND_SERVICE, "apply", "apply -n shop")
    assert "exceeded quota" in attempt(cluster, second_service).stderr
    with Reader(cluster, "addresses.md", "Renumber a team's pool") as reader:
        reader.type("patch quota")
        wait_quota(6, 7)
        paste(cluster, second_service)
        wait_ips(cluster, "web-new", NEW, namespace="shop")
        paste(cluster, edited(SWITCH, " service ", " -n shop service "))
        wait_ips(cluster, "web", NEW, namespace="shop")
        paste(cluster, edited(DELETE_POOL, "home", "shop"))
        reader.type("patch quota")
    wait_quota(6, 6)
    time.sleep(GRACE_S)
    assert cluster.addresses("web", "shop") == [NEW]
