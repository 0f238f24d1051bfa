# SPDX-License-Identifier: Apache-2.0
"""Takes links down, deletes them and restores them under a running speaker. The API server is reached over a second link."""

import time

import pytest

from test.lab.lab import Lab, Node

LAB = {"mgmt": True, "nodes": 1}  # one node, so that no failover occurs


def announced(lab: Lab) -> tuple[str, Node]:
    """Creates a Service. Returns its IP and the announcing node."""
    lab.service("web", lab.web)
    ip = lab.wait_address("web")
    return ip, lab.node_of_mac(lab.client.wait_owner(ip, tails=lab.tails))


def assert_announced_again(lab: Lab, ip: str, node: Node, pid: int) -> None:
    assert lab.client.wait_owner(ip, timeout=30, tails=lab.tails) == node.mac
    speaker = lab.speakers[node.name]
    assert speaker.alive and speaker.pid == pid, "no crash, no restart"


def test_idle_cluster_causes_no_writes(lab: Lab, pool: str) -> None:
    announced(lab)
    time.sleep(40)  # startup writes end when the node report records the end of --failback-delay
    since = lab.audit.mark()
    time.sleep(65)  # covers two refreshes and the one-minute interval of event count updates
    for user in ("speaker", "controller"):
        assert not lab.audit.writes(since, user=user, resource=lambda r: r != "leases")


@pytest.mark.gate
def test_announces_again_after_link_down_and_up(lab: Lab, pool: str) -> None:
    ip, node = announced(lab)
    pid = lab.speakers[node.name].pid
    node.exec("ip", "link", "set", "eth0", "down")
    lab.client.wait_silence(ip, tails=lab.tails)
    node.exec("ip", "link", "set", "eth0", "up")
    assert_announced_again(lab, ip, node, pid)


def test_announces_again_after_carrier_loss(lab: Lab, pool: str) -> None:
    ip, node = announced(lab)
    speaker = lab.speakers[node.name]
    pid = speaker.pid
    node.unplug()
    lab.client.wait_silence(ip, tails=lab.tails)
    [line] = lab.wait_for("the change is reported in an event or log line", lambda: speaker.lines(event="announceFailed", ip=ip))
    assert "no carrier" in line["reason"]
    lab.wait_for("also on the Service", lambda: any(e["reason"] == "announceFailed" for e in lab.events("web")))
    node.plug()
    assert_announced_again(lab, ip, node, pid)
    lab.wait_for("the speaker logs the announcement again",
                 lambda: len(speaker.lines(event="serviceAnnounced", ips=[ip])) == 2)


def test_announces_again_after_the_interface_is_recreated(lab: Lab, pool: str) -> None:
    ip, node = announced(lab)
    pid = lab.speakers[node.name].pid
    node.remove_link()
    lab.client.wait_silence(ip, tails=lab.tails)
    node.add_link()
    assert_announced_again(lab, ip, node, pid)


def test_replies_use_the_new_mac(lab: Lab, pool: str) -> None:
    ip, node = announced(lab)
    pid = lab.speakers[node.name].pid
    new = "02:00:0a:04:00:ee"
    node.exec("ip", "link", "set", "eth0", "address", new)
    try:
        lab.wait_for("only the new MAC replies", lambda: lab.client.who_has(ip) == [new], 30)
        assert lab.speakers[node.name].pid == pid
    finally:
        node.exec("ip", "link", "set", "eth0", "address", node.mac)
    assert_announced_again(lab, ip, node, pid)


def test_announces_once_the_selected_interface_appears(lab: Lab, block: str) -> None:
    """The L2Advertisement selects an interface that no node has until later."""
    lab.pool("pool", block)
    lab.advertisement("later", interfaces=["lan9"])
    lab.service("web", lab.web)
    ip = lab.wait_address("web")
    pids = [s.pid for s in lab.speakers.values()]
    assert not lab.client.who_has(ip)
    for node in lab.nodes:
        node.remove_link()
        node.add_link("lan9")
    try:
        lab.client.wait_owner(ip, timeout=30, tails=lab.tails)
    finally:
        for node in lab.nodes:
            node.remove_link("lan9")
            node.add_link()
    lab.client.wait_silence(ip, tails=lab.tails)
    assert [s.pid for s in lab.speakers.values()] == pids and all(s.alive for s in lab.speakers.values())


def test_speaker_starts_without_its_interface(lab: Lab, pool: str) -> None:
    ip, node = announced(lab)
    speaker = lab.speakers[node.name]
    speaker.stop()
    node.remove_link()
    speaker.start()
    lab.wait_for("the speaker is ready", lambda: lab.program_ready(speaker))
    assert not lab.client.who_has(ip)
    node.add_link()
    assert_announced_again(lab, ip, node, speaker.pid)


def test_speaker_is_not_ready_without_net_raw(lab: Lab) -> None:
    """The speaker must fail readiness even with nothing to announce, so that a rollout stops at the first node."""
    speaker = lab.speakers["node1"]
    speaker.launcher = ["setpriv", "--inh-caps=-all", "--ambient-caps=-all"]
    try:
        speaker.restart()
        lab.wait_for("the speaker has synced", lambda: speaker.lines(msg="synced with the API server"))
        assert not lab.program_ready(speaker)
        assert "NET_RAW" in speaker.log()
        assert speaker.lines(op="startup", msg=lambda m: "speaker.runAsRoot" in m)
    finally:
        speaker.launcher = []
        speaker.stop()
