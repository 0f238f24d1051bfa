# SPDX-License-Identifier: Apache-2.0
"""An observer queries every IP every few milliseconds while Services, endpoints and node labels change and speakers restart."""

import os
import random
import time

from test.lab.client import Observer
from test.lab.election import winner
from test.lab.lab import Lab
from test.lab.process import NotYet

SECONDS = float(os.environ.get("SPK_CHURN_S", "12"))
LIMIT_MS = 5000  # a handover takes milliseconds on an idle machine
VARIANT = "tsan"
SPEAKER_ARGS = ["--failback-delay=0"]  # the elected node announces immediately
ALL = ["node1", "node2", "node3"]
EXCLUDE = "node.kubernetes.io/exclude-from-external-load-balancers"
BASE4, BASE6 = "10.4.14.", "fd00:10:4::14:"
NAMES = [f"web{i}" for i in range(8)]
UNASSIGNED_IPS = [BASE4 + "100", BASE4 + "101", "10.4.15.1", BASE6 + "100"]  # never allocated; inside and outside the pool


def endpoint_slice_path(name: str) -> str:
    return f"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/{name}-v4"


class Churn:
    def __init__(self, lab: Lab, seed: int) -> None:
        self.lab, self.random, self.done = lab, random.Random(seed), 0
        self.existing = set(NAMES)

    def create(self, name: str) -> None:
        n = NAMES.index(name)
        dual = {"ipFamilyPolicy": "RequireDualStack", "ipFamilies": ["IPv4", "IPv6"]} if n < 3 else {}
        ips = BASE4 + str(10 + n) + (f",{BASE6}{10 + n}" if dual else "")
        policy = {"externalTrafficPolicy": "Local"} if n % 4 == 3 else {}
        self.lab.service(name, self.lab.web, annotations={"metallb.io/loadBalancerIPs": ips}, **dual, **policy)
        self.existing.add(name)

    def services(self) -> None:
        name = self.random.choice(NAMES)
        if name in self.existing:
            self.lab.delete_service(name)
            self.existing.discard(name)
        else:
            self.create(name)

    def endpoints(self) -> None:
        if self.existing:
            name = self.random.choice(sorted(self.existing))
            pods = self.random.sample(self.lab.web, self.random.randint(0, 3))
            self.lab.api.patch(endpoint_slice_path(name), {"endpoints": self.lab.endpoint_slice_object(name, pods)["endpoints"]})

    def labels(self) -> None:
        value = self.random.choice(["", None])
        self.lab.api.patch(f"/api/v1/nodes/{self.random.choice(ALL)}", {"metadata": {"labels": {EXCLUDE: value}}})

    def restart(self) -> None:
        speaker = self.lab.speakers[self.random.choice(ALL)]
        self.random.choice([speaker.stop, speaker.kill])()
        speaker.start()

    def step(self) -> None:
        self.random.choices([self.services, self.endpoints, self.labels, self.restart], [6, 6, 4, 1])[0]()
        self.done += 1

    def restore_all(self) -> None:
        """Restores every Service with all its endpoints, and makes every node eligible."""
        for node in ALL:
            self.lab.api.patch(f"/api/v1/nodes/{node}", {"metadata": {"labels": {EXCLUDE: None}}})
        for name in NAMES:
            if name not in self.existing:
                self.create(name)
            self.lab.api.patch(endpoint_slice_path(name), {"endpoints": self.lab.endpoint_slice_object(name, self.lab.web)["endpoints"]})


def test_each_ip_has_one_owner_under_churn(lab: Lab) -> None:
    seed = int(os.environ.get("SPK_SEED", random.randrange(1 << 30)))
    print(f"SPK_SEED={seed}")
    lab.pool("pool", "10.4.14.0/24", "fd00:10:4::14:0/112")
    lab.advertisement("pool")
    churn = Churn(lab, seed)
    for name in NAMES:
        churn.create(name)
    owned = {BASE4 + str(10 + n): BASE4 + str(10 + n) for n in range(len(NAMES))}
    owned |= {BASE6 + str(10 + n): BASE4 + str(10 + n) for n in range(3)}  # a dual-stack Service is elected by its first IP
    for ip in owned:
        lab.client.wait_owner(ip, tails=lab.tails)

    observer = Observer(lab, SECONDS + 2, [*owned, *UNASSIGNED_IPS])
    time.sleep(1)  # observe first: the first change may delete a Service for the rest of the run
    until = time.monotonic() + SECONDS
    while time.monotonic() < until:
        churn.step()
    churn.restore_all()
    result = observer.result()
    print(f"{churn.done} changes")
    assert result["rounds"] >= 50 * SECONDS, "the observer itself was starved"
    for ip in UNASSIGNED_IPS:
        t = result["targets"][ip]
        assert t["answered"] == t["unsolicited"] == 0, t
    macs = {n.mac for n in lab.nodes}
    for ip in owned:
        t = result["targets"][ip]
        assert t["longest_double_ms"] < LIMIT_MS, t
        assert t["answered"] > 0 and {e["mac"] for e in t["events"]} <= macs, t

    # In the final state only the elected node replies, over 200 consecutive requests.
    elected_mac = {ip: next(n.mac for n in lab.nodes if n.name == winner(ALL, key)) for ip, key in owned.items()}

    def settled() -> bool | NotYet:
        last = Observer(lab, 1, [*owned, *UNASSIGNED_IPS]).result()["targets"]
        wrong = [t for ip, t in last.items() if ip in owned and (
            t["doubled"] or t["answered"] < t["asked"] * 0.9 or {e["mac"] for e in t["events"]} != {elected_mac[ip]})]
        return not wrong or NotYet(wrong[:2])
    lab.wait_for("only the elected nodes reply", settled, 20)
    assert all(s.alive for s in lab.speakers.values())
