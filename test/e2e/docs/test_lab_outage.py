# SPDX-License-Identifier: Apache-2.0
"""The measurement of an outage, on which the failover tests and benchmarks rely."""
import contextlib
import math
import sys
import time
from subprocess import PIPE

import pytest

from test.lab import network
from test.lab.client_traffic import TcpProber, UdpStream, longest_failure
from test.lab.sandbox import Sandbox

CLIENT, SERVER = network.CLIENT, network.nodes(1)[0]
LISTEN_AND_ECHO = """
import socket
tcp = socket.create_server(("", 80), backlog=4096)
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("", 80))
print("ready", flush=True)
while True:
    data, sender = udp.recvfrom(2048)
    udp.sendto(b"server " + data, sender)
"""


@pytest.mark.parametrize(("failed", "good", "outage"), [
    pytest.param([], [], 0, id="no attempt"),
    pytest.param([], [(0, 1), (500, 900)], 0, id="no failure"),
    pytest.param([10], [(0, 1)], math.inf, id="the last attempt fails"),
    pytest.param([10, 20], [(0, 1), (30, 31)], 21, id="from the first failure"),
    pytest.param([10], [(400, 850)], 840, id="the SYN waits for an ARP reply"),
    pytest.param([10], [(20, 900), (30, 31)], 21, id="a later attempt is faster"),
    pytest.param([10], [(9, 11), (800, 801)], 791, id="an earlier attempt ends no outage"),
    pytest.param([10, 100, 500], [(20, 21), (400, 401), (510, 511)], 301, id="the longest of three"),
])
def test_longest_failure(failed, good, outage):
    assert longest_failure(failed, good) == outage


def set_neighbor(sandbox, host, neighbor):
    sandbox.run(["ip", "neighbor", "replace", neighbor.ip, "lladdr", neighbor.mac, "dev", "eth0"], netns=host.name)


@pytest.fixture
def sandbox():
    """The server does not answer ARP, so the test decides when the client knows its MAC."""
    with contextlib.closing(Sandbox()) as sandbox:
        sandbox.run(["sh"], input=network.script([CLIENT, SERVER], mgmt=False))
        sandbox.run(["ip", "link", "set", "eth0", "arp", "off"], netns=SERVER.name)
        set_neighbor(sandbox, SERVER, CLIENT)
        set_neighbor(sandbox, CLIENT, SERVER)
        with sandbox.popen([sys.executable, "-c", LISTEN_AND_ECHO], netns=SERVER.name, stdout=PIPE) as server:
            assert server.stdout.readline() == b"ready\n"
            yield sandbox
            server.kill()


@pytest.mark.parametrize("kind", [TcpProber, UdpStream])
def test_outage_includes_the_wait_for_address_resolution(sandbox, kind):
    """The client's kernel queues the packets and delivers them late, so their send times show no gap."""
    traffic = kind(sandbox, SERVER.ip)
    time.sleep(0.5)
    sandbox.run(["ip", "neighbor", "delete", SERVER.ip, "dev", "eth0"], netns=CLIENT.name)
    time.sleep(0.6)
    set_neighbor(sandbox, CLIENT, SERVER)
    time.sleep(0.5)
    traffic.stop()
    assert 0.4 < traffic.outage() < math.inf
