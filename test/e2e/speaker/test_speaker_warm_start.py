# SPDX-License-Identifier: Apache-2.0
"""Kills and restarts a speaker while the API server is down. The speaker must resume its saved IPs unless another host replies for them,
and the API server's return must cause no visible change.

With memberlist, peers would take over and the state file would not matter. So memberlist is disabled, except in the last test, which kills
all speakers."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from test.e2e.speaker.test_speaker_arp_ndp import Web
from test.lab.api import METALLB
from test.lab.lab import Lab, Node
from test.lab.process import NotYet
from test.lab.programs import Program

VARIANT = "asan"
PROGRAMS = False
NO_MEMBERLIST = {"METALLB_ML_BIND_ADDR": ""}
POOL4, POOL6 = "10.4.13.0/27", "fd00:10:4:0:c::77:0/120"


def start_without_memberlist(lab: Lab) -> None:
    """Ensures that all programs run with memberlist disabled."""
    if not lab.controller:
        lab.start_programs(env=NO_MEMBERLIST)
    for s in lab.speakers.values():
        if s.env.get("METALLB_ML_BIND_ADDR"):  # restarted with memberlist by an earlier test or its cleanup
            s.restart(env=NO_MEMBERLIST)
            lab.wait_for(f"{s.name} is ready", lambda s=s: lab.program_ready(s), 30)


@pytest.fixture
def web(lab: Lab) -> Web:
    start_without_memberlist(lab)
    lab.pool("pool", POOL4, POOL6)
    lab.advertisement("pool")
    return Web(lab)


def state_file_text(speaker: Program) -> str:
    file = speaker.file("/var/lib/metallb/announced")
    return file.read_text() if file.exists() else ""


def wait_state_saved(lab: Lab, web: Web) -> Program:
    """Waits until the owner's state file lists both IPs, and returns that speaker."""
    speaker = lab.speakers[web.node.name]
    lab.wait_for("the file names both addresses", lambda: all(f"\n{ip} default/web" in state_file_text(speaker) for ip in web.both))
    return speaker


@pytest.fixture
def owner_without_api(lab: Lab, web: Web) -> Iterator[Program]:
    """Kills the API server and yields the announcing speaker."""
    speaker = wait_state_saved(lab, web)
    lab.apiserver.kill()
    yield speaker


def kill_and_restart(speaker: Program, **kw: Any) -> None:
    speaker.kill()
    speaker.start(**kw)


def wait_owns_both_ips(lab: Lab, web: Web, node: Node, timeout: float = 20) -> None:
    """Waits until `node` owns both IPs. Other nodes may keep them during the failback delay of a restarted speaker."""
    lab.wait_for(f"{node.name} answers, and nobody else",
                 lambda: set(m := lab.client.who_has(web.ip4)) == {node.mac} or NotYet(m), timeout)
    lab.wait_for("IPv6 is answered", lambda: lab.client.solicit(web.ip6) == [node.mac], timeout)


class Observer:
    """Queries these IPs every 5 ms in the background."""

    def __init__(self, lab: Lab, *ips: str) -> None:
        self.lab = lab
        self.child = lab.sandbox.popen([str(lab.build / "lab/probe"), "watch", "eth0", "600000", "5", *ips],
                                       netns=lab.client.host.name, text=True, stdout=-1)

    def stop(self) -> list[dict[str, Any]]:
        self.child.terminate()  # the probe prints its result on SIGTERM
        return json.loads(self.child.communicate(timeout=20)[0])["targets"]


def test_speaker_resumes_saved_ips_without_the_api_server(lab: Lab, web: Web, owner_without_api: Program) -> None:
    kill_and_restart(owner_without_api, env=NO_MEMBERLIST)
    wait_owns_both_ips(lab, web, web.node)
    assert lab.client.tcp(web.ip4) and lab.client.tcp(web.ip6)
    line = owner_without_api.lines(event="serviceAnnounced", saved=True, ip=web.ip4)[0]
    assert line["service"] == "default/web"
    assert not lab.program_ready(owner_without_api)
    observer = Observer(lab, *web.both)
    lab.apiserver.start()
    lab.wait_api()
    lab.wait_for("the speaker is ready", lambda: lab.program_ready(owner_without_api), 40)
    assert owner_without_api.lines(kept=2, withdrawn=0)
    for seen in observer.stop():
        assert seen["asked"] > 100 and not seen["doubled"], seen
        assert seen["longest_silence_ms"] < 500, seen  # margin for a busy machine; no outage is expected
        assert {e["mac"] for e in seen["events"]} == {web.node.mac}
    assert not owner_without_api.lines(event="serviceWithdrawn")


def test_saved_ip_is_not_announced_while_another_host_answers(lab: Lab, web: Web, owner_without_api: Program) -> None:
    """The speaker stays silent while the other host replies, and announces once that host is gone."""
    other = next(n for n in lab.nodes if n is not web.node)
    owner_without_api.kill()
    other.exec("ip", "addr", "add", f"{web.ip4}/32", "dev", "eth0")
    other.exec("ip", "-6", "addr", "add", f"{web.ip6}/128", "dev", "eth0", "nodad")
    try:
        owner_without_api.start(env=NO_MEMBERLIST)
        for ip in web.both:
            lab.wait_for("the speaker logs the other host",
                         lambda ip=ip: owner_without_api.lines(event="savedElsewhere", ip=ip, mac=other.mac))
        assert lab.client.who_has(web.ip4, 1) == [other.mac]
        assert lab.client.solicit(web.ip6) == [other.mac]
        assert not owner_without_api.lines(event="serviceAnnounced")
    finally:
        other.exec("ip", "addr", "del", f"{web.ip4}/32", "dev", "eth0")
        other.exec("ip", "-6", "addr", "del", f"{web.ip6}/128", "dev", "eth0")
    wait_owns_both_ips(lab, web, web.node, 40)


def test_saved_ip_of_a_deleted_service_is_withdrawn_after_sync(lab: Lab, web: Web) -> None:
    """The Service is deleted while the speaker is down, and then the API server dies, so the state file is stale."""
    speaker = wait_state_saved(lab, web)
    speaker.kill()
    lab.delete_service("web")
    lab.apiserver.kill()
    speaker.start(env=NO_MEMBERLIST)
    wait_owns_both_ips(lab, web, web.node)
    lab.apiserver.start()
    lab.wait_api()
    lab.client.wait_silence(web.ip4, timeout=40, tails=lab.tails)
    assert speaker.lines(kept=0, withdrawn=2)
    lab.wait_for("the state file is empty", lambda: "\nend 0 " in state_file_text(speaker) or NotYet(state_file_text(speaker)))


def test_nothing_is_announced_without_a_valid_state_file(lab: Lab, web: Web, owner_without_api: Program) -> None:
    file: Path = owner_without_api.file("/var/lib/metallb/announced")
    good = file.read_text()
    for why, text in (("off", good), ("damaged", good.replace("default/web", "default/wab")), ("no file", None)):
        owner_without_api.kill()
        file.unlink(missing_ok=True)
        if text:
            file.write_text(text)
            file.chmod(0o644)
        owner_without_api.start(args=["--announced-file="] if why == "off" else [], env=NO_MEMBERLIST)
        lab.wait_for("the speaker logs that the API server is unreachable", lambda: owner_without_api.lines(server=lambda _: True))
        assert not lab.client.who_has(web.ip4, 4), why  # twice as long as the speaker waits for the API server
        assert not owner_without_api.lines(event="serviceAnnounced"), why
        assert len(owner_without_api.lines(msg=lambda m: "ignoring the state file" in m)) == (1 if why == "damaged" else 0), why
    lab.apiserver.start()
    lab.wait_api()
    wait_owns_both_ips(lab, web, web.node, 40)


def test_all_speakers_resume_their_own_ips_without_the_api_server(lab: Lab, web: Web) -> None:
    """Simulates a power failure after which the control plane starts slowly. Each speaker resumes its own IPs and no others."""
    proxy = web.node.kube_proxy
    assert proxy
    proxy.kill()  # It backs off after the earlier outages of the API server, and an IP does not fail back to a node with stale rules.
    proxy.start()
    for s in lab.speakers.values():
        s.restart()  # with memberlist enabled
        lab.wait_for("the speaker is ready", lambda s=s: lab.program_ready(s), 40)
    wait_owns_both_ips(lab, web, web.node, 40)
    wait_state_saved(lab, web)
    lab.wait_for("no other speaker has saved the IPs", lambda: all(
        web.ip4 not in state_file_text(s) or NotYet(state_file_text(s)) for n, s in lab.speakers.items() if n != web.node.name))
    lab.apiserver.kill()
    for s in lab.speakers.values():
        s.kill()
    assert not lab.client.who_has(web.ip4)
    observer = Observer(lab, *web.both)
    for s in lab.speakers.values():
        s.start()
    wait_owns_both_ips(lab, web, web.node)
    lab.apiserver.start()
    lab.wait_api()
    for s in lab.speakers.values():
        lab.wait_for("the speaker is ready", lambda s=s: lab.program_ready(s), 60)
    wait_owns_both_ips(lab, web, web.node)
    for seen in observer.stop():
        assert seen["answered"] and not seen["doubled"], seen
        assert {e["mac"] for e in seen["events"]} == {web.node.mac}, seen
    speaker = wait_state_saved(lab, web)  # the state is saved again for the next restart
    assert speaker.lines(msg="synced with the API server", announced=2)
    lab.wait_for("the ServiceL2Status names the node", lambda: [
        s.get("status", {}).get("node") for s in lab.api.items(f"{METALLB}/servicel2statuses")] == [web.node.name])
