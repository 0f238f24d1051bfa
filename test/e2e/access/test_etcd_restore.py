# SPDX-License-Identifier: Apache-2.0
"""Restores an earlier copy of etcd's data while the controller and the speakers keep running.

After a restore, the API server accepts a watch from a resourceVersion that it has not reached yet, and sends no events up to that
version. Both programs must detect this and relist."""

import time
from collections.abc import Callable

from test.lab.lab import Lab
from test.lab.process import NotYet

NOTICED_S = 30


def with_control_plane_stopped(lab: Lab, action: Callable[[], object]) -> None:
    lab.apiserver.kill()
    lab.etcd.stop()
    action()
    lab.etcd.start()
    lab.apiserver.start()
    lab.wait_api()


def shell(lab: Lab, command: str) -> None:
    lab.sandbox.run(["sh", "-ec", f"cd {lab.dir}/etcd; {command}"])


def restore_logs(lab: Lab) -> dict[str, int]:
    return {p.name: len(p.lines(event="etcdRestored")) for p in lab.programs()}


def test_programs_relist_after_an_etcd_restore(lab: Lab, pool: str) -> None:
    for name in ("kept", "returns"):
        lab.service(name, lab.web)
    kept, returns = lab.wait_address("kept"), lab.wait_address("returns")
    lab.wait_announced()
    with_control_plane_stopped(lab, lambda: shell(lab, "cp -a data backup"))

    # Raise the revision far enough that the restored cluster does not reach it again during the test.
    for i in range(500):
        lab.api.create("/api/v1/namespaces/default/configmaps", {"metadata": {"name": f"filler-{i}"}})
    lab.delete_service("returns")
    lab.service("successor", lab.web, loadBalancerIP=returns)
    assert lab.wait_address("successor", timeout=60) == returns
    lab.service("lost", lab.web, loadBalancerIP=kept.rsplit(".", 1)[0] + ".9")
    lost = lab.wait_address("lost")
    lab.client.wait_owner(lost, tails=lab.tails)
    lab.delete_service("successor")  # The controller now considers the IP of "returns" free.
    assert not any(restore_logs(lab).values()), "a restart of the control plane is not a restore"

    with_control_plane_stopped(lab, lambda: shell(lab, "rm -r data; mv backup data"))
    deadline = time.monotonic() + NOTICED_S
    lab.service("rival", lab.web, loadBalancerIP=returns)
    lab.service("new", lab.web)

    def recovered() -> bool | NotYet:
        ips = [*lab.addresses(name) for name in ("kept", "returns", "rival", "new")]
        assert len(ips) == len(set(ips)), f"an IP is assigned twice: {ips}"
        return (len(ips) == 3 and all(restore_logs(lab).values())) or NotYet(f"{ips} {restore_logs(lab)}")
    lab.wait_for("every program logs the restore, and the new Service has an IP", recovered, NOTICED_S)
    lab.client.wait_silence(lost, timeout=max(deadline - time.monotonic(), 1), tails=lab.tails)
    for ip in (kept, returns, lab.wait_address("new")):
        lab.client.wait_owner(ip, timeout=max(deadline - time.monotonic(), 1), tails=lab.tails)
    assert [lab.addresses(name) for name in ("kept", "returns", "rival")] == [[kept], [returns], []]
