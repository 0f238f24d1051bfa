# SPDX-License-Identifier: Apache-2.0
"""Seeded random edits of Services and pools, for the controller tests."""

import contextlib
import random
import threading
import time
from collections.abc import Iterator
from typing import Any

from test.lab.allocation_checker import POOLS
from test.lab.api import ApiError
from test.lab.lab import Lab

SERVICES_PATH = "/api/v1/namespaces/default/services"
STABLE_SERVICES = [f"s{i}" for i in range(8)]
CONFLICT_CODES = {404, 409, 422}  # statuses that concurrent edits can cause


@contextlib.contextmanager
def ignore_conflicts() -> Iterator[None]:
    try:
        yield
    except ApiError as e:
        if e.status not in CONFLICT_CODES:
            raise


def create_stable_services(lab: Lab) -> dict[str, str]:
    """Creates the pools "keep" and "small" and eight Services that the churn never edits. Returns their IPs by name. The controller must be
    running."""
    lab.pool("keep", "10.99.0.0-10.99.0.7")
    for name in STABLE_SERVICES:
        lab.api.create(SERVICES_PATH, lab.service_object(name, allocateLoadBalancerNodePorts=False))
    before = {name: lab.wait_address(name) for name in STABLE_SERVICES}
    lab.pool("small", "10.99.1.0-10.99.1.9")
    return before


class Churn(threading.Thread):
    """Continuously edits 24 Services and three pools. Edits to the pool "keep" never affect the IPs of the stable Services s0..s7."""

    def __init__(self, lab: Lab, seed: int) -> None:
        super().__init__(name="churn", daemon=True)
        self.lab, self.rng, self.ops, self.failure = lab, random.Random(seed), 0, ""
        self._stop_now = threading.Event()
        self.start()

    def run(self) -> None:
        try:
            while not self._stop_now.is_set():
                with ignore_conflicts():
                    self.rng.choices([self.create, self.delete, self.type_change, self.request, self.pool_size,
                                      self.toggle_pool, self.edit_stable_pool], [30, 18, 14, 14, 10, 4, 5])[0]()
                self.ops += 1
                time.sleep(self.rng.uniform(0, 0.03))
        except Exception as e:  # noqa: BLE001 - stop() reports the error
            self.failure = repr(e)

    def stop(self) -> None:
        self._stop_now.set()
        self.join(20)
        assert not self.failure, self.failure

    def name(self) -> str:
        return f"c{self.rng.randrange(24):02d}"

    def ip(self) -> str:
        return f"10.99.1.{self.rng.randrange(16)}"

    def create(self) -> None:
        annotations: dict[str, str] = {}
        spec: dict[str, Any] = {}
        kind = self.rng.randrange(10)
        if kind < 2:
            annotations["metallb.io/loadBalancerIPs"] = self.ip()
        elif kind == 2:
            spec["loadBalancerIP"] = self.ip()
        elif kind < 5:
            annotations["metallb.io/allow-shared-ip"] = self.rng.choice(["one", "two"])
        elif kind == 5:
            annotations["metallb.io/address-pool"] = self.rng.choice(["small", "other"])
        self.lab.api.create(SERVICES_PATH, self.lab.service_object(
            self.name(), port=self.rng.choice([80, 443, 8080]), annotations=annotations,
            allocateLoadBalancerNodePorts=False, **spec))

    def delete(self) -> None:
        self.lab.api.delete(f"{SERVICES_PATH}/{self.name()}")

    def type_change(self) -> None:
        kind = self.rng.choice(["LoadBalancer", "LoadBalancer", "ClusterIP"])
        self.lab.api.patch(f"{SERVICES_PATH}/{self.name()}", {"spec": {
            "type": kind, "allocateLoadBalancerNodePorts": False if kind == "LoadBalancer" else None}})

    def request(self) -> None:
        """Changes or removes the requested IP, or changes the sharing key or a label."""
        self.lab.api.patch(f"{SERVICES_PATH}/{self.name()}", self.rng.choice([
            {"metadata": {"annotations": {"metallb.io/loadBalancerIPs": self.ip()}}},
            {"metadata": {"annotations": {"metallb.io/loadBalancerIPs": None}}},
            {"metadata": {"annotations": {"metallb.io/allow-shared-ip": self.rng.choice(["one", "two", None])}}},
            {"metadata": {"labels": {"touched": str(self.rng.randrange(100))}}}]))

    def pool_size(self) -> None:
        last = self.rng.randrange(5, 16)
        self.lab.api.patch(f"{POOLS}/small", {"spec": {"addresses": [f"10.99.1.0-10.99.1.{last}"]}})

    def toggle_pool(self) -> None:
        if self.lab.api.find(f"{POOLS}/other"):
            self.lab.api.delete(f"{POOLS}/other")
        else:
            self.lab.pool("other", "10.99.2.0/30")

    def edit_stable_pool(self) -> None:
        extra = self.rng.choice([[], ["10.99.0.8-10.99.0.9"], ["10.99.0.128/31"]])
        self.lab.api.patch(f"{POOLS}/keep", {"spec": {
            "addresses": ["10.99.0.0-10.99.0.7", *extra], "autoAssign": self.rng.random() < 0.8,
            "avoidBuggyIPs": False}})
