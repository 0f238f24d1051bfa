# SPDX-License-Identifier: Apache-2.0
"""Checks that link bandwidth evens out the load on the Pods of a Service with externalTrafficPolicy Local."""

import time

import pytest

from test.lab import bgp
from test.lab.lab import Lab, Pod
from test.lab.process import NotYet
from test.lab.routers import Router

ROUTERS = ("frr", "frr10", "bird", "bird3")
ANNOTATION = "metallb.io/link-bandwidth"
CONNECTIONS = 2000
DAMPING_S = 5


@pytest.fixture(scope="module")
def pods(shared_lab: Lab) -> list[Pod]:
    """One Pod on the first node, two on the second and five on the third."""
    return shared_lab.web + [shared_lab.pod(f"more{i}", node) for i, node in enumerate((2, 3, 3, 3, 3))]


def announce(lab: Lab, routers: list[Router], pods: list[Pod], policy: str = "Local") -> str:
    for router in routers:
        router.configure()
        bgp.peer(lab, router)
    lab.service("web", pods, externalTrafficPolicy=policy)
    bgp.advertisement(lab, annotations={ANNOTATION: "true"})
    return lab.wait_address("web")


def set_endpoints(lab: Lab, pods: list[Pod]) -> None:
    lab.api.patch("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/web-v4", lab.endpoint_slice_object("web", pods))


def wait_weights(router: Router, ip: str, *weights: int) -> None:
    def in_proportion() -> bool | NotYet:
        hops = router.next_hops(ip)
        shares = [hops[name] / sum(hops.values()) for name in sorted(hops)]
        return shares == pytest.approx([w / sum(weights) for w in weights], abs=0.01) or NotYet(hops)
    router.wait(f"the weights of {ip} are {weights}", in_proportion)


def test_each_pod_gets_an_eighth_of_the_connections(lab: Lab, routers: list[Router], bgp_pool: list[str], pods: list[Pod]) -> None:
    ip = announce(lab, routers, pods)
    for frr in routers[:2]:
        wait_weights(frr, ip, 1, 2, 5)
    for bird in routers[2:]:
        wait_weights(bird, ip, 1, 1, 1)
    # 20 % are 3.4 standard deviations of one sample, so chance alone would fail one run in a hundred. Two samples are added up.
    counts = dict.fromkeys((pod.name for pod in pods), 0)
    for frr in routers[:2]:
        frr.wait_reachable(ip)
        sample = frr.connections(ip, CONNECTIONS)
        print(frr, sample)
        assert set(sample) == set(counts)
        counts = {name: n + sample[name] for name, n in counts.items()}
    assert counts == pytest.approx(dict.fromkeys(counts, 2 * CONNECTIONS / 8), rel=0.2)


def test_changes_are_damped_and_reset_nothing(lab: Lab, router: Router, bgp_pool: list[str], pods: list[Pod]) -> None:
    ip = announce(lab, [router], pods)
    wait_weights(router, ip, 1, 2, 5)
    before, started = router.updates_received(), time.monotonic()
    for count in (7, 6, 5):
        set_endpoints(lab, pods[:count])
        time.sleep(0.2)
    wait_weights(router, ip, 1, 2, 2)
    assert time.monotonic() - started >= DAMPING_S
    assert router.updates_received() == before | {"node3": before["node3"] + 1}

    lab.api.patch(bgp.path(lab, "BGPAdvertisement", "all"), {"metadata": {"annotations": None}})
    router.wait("no path has a bandwidth", lambda: not any(path.extended_communities for path in router.paths(ip).values()))
    wait_weights(router, ip, 1, 1, 1)
    assert router.resets() == 0


def test_nodes_weigh_the_same_with_the_policy_cluster(lab: Lab, router: Router, bgp_pool: list[str], pods: list[Pod]) -> None:
    ip = announce(lab, [router], pods[1:], "Cluster")
    assert all(path.extended_communities for path in router.wait_paths(ip).values())
    wait_weights(router, ip, 1, 1, 1)
