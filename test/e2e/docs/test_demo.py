# SPDX-License-Identifier: Apache-2.0
"""Checks that the demo runs to completion, and that its instructions for using and ending a kept cluster work."""

import re
import subprocess
import time

from test.lab.process import wait_until
from test.lab.sandbox import PREFIX, ROOT, runs_dir


def demo(*args: str) -> subprocess.CompletedProcess[str]:
    """Uses the Python of `make demo`, so the demo cannot depend on a package of test/requirements.txt."""
    return subprocess.run(["python3", "-m", "test.lab.demo", *args], cwd=ROOT, capture_output=True, text=True,
                          timeout=300, stdin=subprocess.DEVNULL)


def test_demo_runs_all_steps_and_keeps_the_cluster() -> None:
    started = time.monotonic()
    result = demo("--keep")
    assert result.returncode == 0, result.stdout[-3000:] + result.stderr[-3000:]
    seconds = time.monotonic() - started
    run_id = re.findall(r"--end (\w+)", result.stdout)[-1]
    try:
        assert seconds < 120  # about 55 s on an idle machine
        for expected in ("<pending>", "assigned the external IP 10.4.11.0", "Exactly one node replies", "announcing",
                         "web-", "Received 0 response(s)", "1279", "http://[fd00:10:4:0:cafe", "lladdr 02:00:0a:04:00:0",
                         "detected the new interface", "measured on the client", "Its new speaker", "over its second interface",
                         "Both connections survived", "then assigned 10.4.11.1", "10.4.11.0 was skipped"):
            assert expected in result.stdout, expected
        assert len(re.findall(r"node\d: Pod \S+ has replaced", result.stdout)) == 3
        assert len(re.findall(r"nexthop via 10\.4\.0\.1[123] ", result.stdout)) == 3
        shares = [int(n) for n in re.findall(r"node\d received (\d+) connections", result.stdout)]
        assert len(shares) == 3 and sum(shares) == 300 and min(shares) > 50, shares
        power_loss = re.search(r"measured on the client:\n.* was (\d+) ms\n.* was (\d+) ms", result.stdout)
        assert power_loss and all(500 < int(ms) < 2000 for ms in power_loss.groups()), result.stdout  # about --failover-time-ms
        assert result.stdout.count("without an outage:") == 3
        for family in ("IPv4", "IPv6"):  # three faults, each with a failover and a failback
            assert len(re.findall(rf"{family}: .* lost; .* was \d+ ms", result.stdout)) == 6
            assert len(re.findall(rf"without an outage:\n(?:.*\n)?.*{family}: no connections lost", result.stdout)) == 3
        run_dir = f"{runs_dir()}/{PREFIX}{run_id}"
        commands = re.findall(rf"^\s+(?:kubectl|from the client) +({run_dir}/.*)$", result.stdout, re.M)
        assert len(commands) == 2
        listed = subprocess.run(commands[0], shell=True, capture_output=True, text=True)
        assert "LoadBalancer" in listed.stdout, listed
        wait_until(lambda: "web-" in subprocess.run(commands[1], shell=True, capture_output=True, text=True).stdout,
                   "the client of the kept cluster reaches the Service", 20)
    finally:
        ended = demo("--end", run_id)
    assert ended.returncode == 0 and not (runs_dir() / (PREFIX + run_id)).exists()
    assert demo("--end", run_id).returncode == 1
