# SPDX-License-Identifier: Apache-2.0
"""Types the commands of the README as a user who is not root. test/as-user fails if one of them leaves a file of root's."""

import io
import os
import secrets
import subprocess
from pathlib import Path

import pexpect
import pytest

from test.lab import root
from test.lab.sandbox import ROOT

AS_USER = str(ROOT / "test/as-user")
DENIED = "--no-user-namespaces"
WITH_SUDO = (DENIED, "--sudo")


@pytest.fixture(autouse=True)
def as_root() -> None:
    root.require("Acting as another user")


def in_terminal(options: tuple[str, ...], script: str, status: int = 0, knows_password: bool = True) -> tuple[str, int]:
    """Returns the output, and how often sudo asked for the password, which it never remembers."""
    password, output, prompts = secrets.token_hex(), io.StringIO(), 0
    with pexpect.spawn(AS_USER, [*options, "sh", "-ec", script], env=os.environ | {"SUDO_PASSWORD": password}, encoding="utf-8",
                       timeout=None) as terminal:
        terminal.logfile_read = output
        while terminal.expect([pexpect.EOF, r"[Pp]assword for \S+: "]):
            prompts += 1
            terminal.sendline(password if knows_password else "wrong")
    assert terminal.exitstatus == status, output.getvalue()[-5000:]
    return output.getvalue(), prompts


@pytest.fixture(params=["user namespace", "sudo"])
def options(request: pytest.FixtureRequest) -> tuple[str, ...]:
    """A machine that denies user namespaces tests sudo twice."""
    is_denied = subprocess.run([AS_USER, "test/privileged", "true"], capture_output=True, start_new_session=True).returncode != 0
    return WITH_SUDO if is_denied or request.param == "sudo" else ()


def test_the_demo_and_its_kept_cluster(options: tuple[str, ...]) -> None:
    output, prompts = in_terminal(options, r"""
        umask 077
        make demo KEEP=1 >out || { cat out; exit 1; }
        trap "$(sed -n 's/^  delete the cluster//p' out)" EXIT
        $(sed -n 's/^  kubectl  //p' out)""")
    assert "LoadBalancer" in output and "has been deleted" in output
    assert prompts == (2 if options else 0), "one for the demo, and one for kubectl"


def test_unit_tests_ask_only_for_a_lan(options: tuple[str, ...]) -> None:
    output, prompts = in_terminal(options, """
        make -s -j2 unit VARIANT=asan T=check_http_server
        make -s -j2 unit VARIANT=asan T='check_dead_marker check_packet_socket'""")
    assert output.count("100%: Checks") == 3 and prompts == bool(options)


def test_an_end_to_end_test_runs_the_chosen_build(options: tuple[str, ...]) -> None:
    output, prompts = in_terminal(options, """
        make deps
        LAB_BUILD=$PWD/build/asan make e2e T=test_service_lifecycle CASE=test_service_is_allocated_announced_and_released
        test -O build/asan/speaker""")
    assert "1 passed" in output and prompts == bool(options)


def test_the_environment_and_the_exit_status_are_kept(options: tuple[str, ...]) -> None:
    output, _ = in_terminal(options, """A='$b "c"' test/privileged sh -c 'echo "[$A] [$HOME]"; exit 7'""", status=7)
    assert '[$b "c"] [/home/metallb-test]' in output and "sudo failed" not in output


@pytest.mark.parametrize("target", ["demo", "test", "test-all", "unit", "e2e T=test_webhook"])
def test_a_user_without_either_way_gets_one_message(target: str) -> None:
    r = subprocess.run([AS_USER, DENIED, "sh", "-c", f"make {target} || ls -d build 2>/dev/null"], capture_output=True, text=True,
                       start_new_session=True)
    (message,) = (line for line in r.stderr.splitlines() if not line.startswith(("make: ***", "sudo: ")))
    assert "user namespaces are denied" in message and "as a user with sudo" in message and r.stdout == ""


def test_a_wrong_password_starts_nothing() -> None:
    output, _ = in_terminal(WITH_SUDO, "make test || test ! -e build", knows_password=False)
    assert "sudo failed" in output


def test_the_imitated_user_has_a_login_and_leaves_nothing() -> None:
    def settings() -> list[bytes]:
        return [p.read_bytes() for name in ("passwd", "shadow", "group", "sub?id", "sudoers.d/*") for p in sorted(Path("/etc").glob(name))]

    before = settings()
    output, _ = in_terminal(("--sudo",), 'echo "$(id -un) $(ulimit -n) $PATH."; sudo touch left', status=1)
    assert "metallb-test 1024 /usr/local/bin:/usr/bin:/bin." in output and "left a file of root's" in output
    is_unchanged = settings() == before  # not in the assertion, which would print the files
    assert is_unchanged
