# SPDX-License-Identifier: Apache-2.0
"""What a person waits for: `kubectl metallb why` and `plan` on 10,000 Services, each with a slice and announced by one of three
speakers, which says so in an object of its own."""
from __future__ import annotations

import json
import time
from collections.abc import Iterator

from test.bench.crowd import RANGES, everywhere, make, one_announces, wait_announced
from test.bench.row import Row
from test.lab.box import ROOT
from test.lab.lab import NAMESPACE, Lab


def seconds(lab: Lab, *words: str, input: str | None = None, codes: tuple[int, ...] = (0,)) -> float:
    """The best of five."""
    best = 1e9
    for _ in range(5):
        begun = time.monotonic()
        r = lab.box.run([str(ROOT / "build/kubectl-metallb"), *words], netns=lab.cp.name, input=input, check=False,
                        env={"KUBECONFIG": str(lab.kubeconfig)})
        best = min(best, time.monotonic() - begun)
        assert r.returncode in codes, r.stdout[-500:] + r.stderr
    return best


def rows(lab: Lab) -> Iterator[Row]:
    name = next(s["metadata"]["name"] for s in lab.api.items("/api/v1/services") if s["status"]["loadBalancer"])
    change = json.dumps({"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool",
                         "metadata": {"name": "pool", "namespace": NAMESPACE},
                         "spec": {"addresses": ["172.17.0.0/16"]}})
    yield Row("kubectl metallb why, 10,000 Services", 1000 * seconds(lab, "why", name), 300, " ms")
    yield Row("kubectl metallb plan that renumbers 10,000 Services",
              seconds(lab, "plan", "-f", "-", input=change, codes=(2,)), 2, " s")
    yield Row("kubectl metallb status, 10,000 Services", seconds(lab, "status"), None, " s")


def bench() -> Iterator[Row]:
    with one_announces(*RANGES) as lab:
        everywhere(lab, True)
        make(lab, 10000, "a")
        wait_announced(lab, 10000)
        yield from rows(lab)
