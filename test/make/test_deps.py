# SPDX-License-Identifier: Apache-2.0
"""Checks how test/deps downloads and compiles tools. The channel is a server on loopback, and Go is a script."""

import functools
import hashlib
import http.server
import io
import os
import re
import shutil
import signal
import subprocess
import tarfile
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
import rattler

from test.lab import linux
from test.lab.lab import tools_dir
from test.lab.process import wait_until
from test.lab.sandbox import ROOT

PINS = "test/tools/conda.sha256"
PYTHON = "python" + (ROOT / ".python-version").read_text().strip()
# Writes the -o file. With $HOLD it first records its PID and waits for that file.
GO = """#!/bin/sh
[ "$1" != version ] || exec echo go version go1.99.0
[ "$1" = build ] || exit 0
[ -z "$HOLD" ] || { echo $$ >"$HOLD.pid"; for _ in $(seq 600); do [ -e "$HOLD" ] || sleep 0.1; done; [ -e "$HOLD" ] || exit 1; }
[ -z "$GO_ERROR" ] || { echo "$GO_ERROR" >&2; exit 1; }
while [ "$1" != -o ]; do shift; done
echo compiled >"$2" && chmod +x "$2"
"""


def write_script(path: Path, script: str) -> Path:
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)
    return path


@dataclass
class Setup:
    """A checkout, and a cache that has everything for `make test` but kubectl."""
    checkout: Path
    channel: Path
    tools: Path
    env: dict[str, str]

    def offer_kubectl(self, pinned: bool) -> None:
        (version,) = re.findall(r"\[kubectl\]=kubernetes-client=([\d.]+)/", (ROOT / "test/deps").read_text())
        name = f"{rattler.Subdir.current()}/kubernetes-client-{version}-0.tar.bz2"
        (self.channel / name).parent.mkdir()
        with tarfile.open(self.channel / name, "w:bz2") as tar:
            member = tarfile.TarInfo("bin/kubectl")
            member.size, member.mode = len(b"downloaded\n"), 0o755
            tar.addfile(member, io.BytesIO(b"downloaded\n"))
        content = (self.channel / name).read_bytes() if pinned else b"another archive"
        (self.checkout / PINS).write_text(f"{hashlib.sha256(content).hexdigest()}  {name}\n")

    def start(self, **env: str) -> subprocess.Popen[str]:
        return subprocess.Popen([self.checkout / "test/deps"], env=self.env | env, stderr=subprocess.PIPE, text=True)

    def run(self, **env: str) -> str:
        deps = self.start(**env)
        output = deps.communicate()[1]
        assert deps.returncode == 0, output
        return output

    def missing_with(self, program: Path, script: str, *options: str) -> list[str]:
        """Returns what a machine with an empty cache lacks, if the program is this script."""
        write_script(program, script)
        env = self.env | {"XDG_CACHE_HOME": str(program.parent)}
        r = subprocess.run([self.checkout / "test/deps", *options, "--check"], env=env, capture_output=True, text=True)
        assert r.stderr.startswith("deps: missing: "), r.stderr
        return r.stderr.split()


@pytest.fixture
def channel(tmp_path: Path) -> Iterator[str]:
    (tmp_path / "channel").mkdir()
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path / "channel")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.fixture
def setup(tmp_path: Path, channel: str) -> Setup:
    checkout, tools = tmp_path / "checkout", tmp_path / "cache/metallb-c-lab" / tools_dir().name
    for name in ("packaging", "test/tools", "test/gitops", "test/interop/peer"):
        shutil.copytree(ROOT / name, checkout / name)
    for name in ("test/deps", "test/requirements.txt", ".python-version"):
        shutil.copy(ROOT / name, checkout / name)
    tools.mkdir(parents=True)
    for path in (*tools_dir().parent.glob("python-*"), *tools_dir().parent.glob("lean-*")):
        (tools.parent / path.name).symlink_to(path)
    for path in tools_dir().iterdir():
        if path.stem != "kubectl":
            (tools / path.name).symlink_to(path)
    shutil.copytree(tools_dir().parent / "bin", tools.parent / "bin")
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/go").write_text(GO)
    (tmp_path / "bin/go").chmod(0o755)
    return Setup(checkout, tmp_path / "channel", tools, {
        "PATH": f"{tmp_path}/bin:{os.environ['PATH']}", "XDG_CACHE_HOME": str(tmp_path / "cache"), "CONDA_CHANNEL": channel})


def test_a_pinned_archive_is_installed_once(setup: Setup) -> None:
    setup.offer_kubectl(pinned=True)
    setup.run()
    assert (setup.tools / "kubectl").read_text() == "downloaded\n"
    assert setup.run() == ""


def test_an_archive_with_another_checksum_is_refused(setup: Setup) -> None:
    setup.offer_kubectl(pinned=False)
    assert f"instead of {hashlib.sha256(b'another archive').hexdigest()}" in setup.run()
    assert (setup.tools / "kubectl").read_text() == "compiled\n"


def test_a_failed_download_is_quoted_and_the_tool_is_compiled_once(setup: Setup) -> None:
    setup.offer_kubectl(pinned=True)
    next(setup.channel.glob("*/*")).unlink()
    output = setup.run()
    assert "404" in output and "kubectl is built from source" in output
    assert (setup.tools / "kubectl").read_text() == "compiled\n"
    assert setup.run() == ""


def test_a_version_without_a_checksum_is_refused(setup: Setup) -> None:
    setup.offer_kubectl(pinned=True)
    (setup.checkout / PINS).write_text((setup.checkout / PINS).read_text().replace("kubernetes-client", "other"))
    assert "has no checksum" in setup.run()
    assert (setup.tools / "kubectl").read_text() == "compiled\n"


def test_go_programs_compile_during_the_downloads(setup: Setup, tmp_path: Path) -> None:
    setup.offer_kubectl(pinned=True)
    (setup.tools / "argodiff").unlink()
    deps = setup.start(HOLD=str(tmp_path / "hold"))
    wait_until(lambda: (tmp_path / "hold.pid").exists() and (setup.tools / "kubectl.stamp").exists(), "both have started", 50)
    assert (tmp_path / "hold.pid").stat().st_mtime < (setup.tools / "kubectl.stamp").stat().st_mtime and deps.poll() is None
    (tmp_path / "hold").touch()
    assert deps.wait() == 0 and (setup.tools / "argodiff").read_text() == "compiled\n"


def test_a_failed_go_build_is_quoted(setup: Setup) -> None:
    setup.offer_kubectl(pinned=True)
    (setup.tools / "argodiff").unlink()
    deps = setup.start(GO_ERROR="undefined: main")
    assert "undefined: main" in deps.communicate()[1] and deps.returncode != 0


def test_a_terminated_run_ends_the_compiler(setup: Setup, tmp_path: Path) -> None:
    setup.offer_kubectl(pinned=True)
    (setup.tools / "argodiff").unlink()
    deps, pid_file = setup.start(HOLD=str(tmp_path / "hold")), tmp_path / "hold.pid"
    pid = int(wait_until(lambda: pid_file.exists() and pid_file.read_text(), "the compiler runs", 50))
    deps.send_signal(signal.SIGTERM)
    deps.wait()
    wait_until(lambda: linux.start_time(pid) is None, "the compiler has ended", 10)


@pytest.mark.parametrize("program,tree", [("gcc", "newest/gcc"), (PYTHON, "newest/python")])
@pytest.mark.parametrize("script,is_downloaded", [("exit 127", True), ("echo 99", False)])
def test_only_a_missing_gcc_or_python_is_downloaded(setup: Setup, tmp_path: Path, program: str, tree: str, script: str,
                                                    is_downloaded: bool) -> None:
    assert (tree in setup.missing_with(tmp_path / "bin" / program, script)) == is_downloaded


def test_an_old_gcc_is_replaced(setup: Setup, tmp_path: Path) -> None:
    assert "newest/gcc" in setup.missing_with(tmp_path / "bin/gcc", "echo 15.3.0")


@pytest.mark.parametrize("options,script,is_downloaded", [
    (["--site"], "exit 127", True), (["--site"], "echo 25", True), (["--site"], "echo 26", False), ([], "exit 127", False)])
def test_only_the_site_replaces_a_missing_or_old_node(setup: Setup, tmp_path: Path, options: list[str], script: str,
                                                      is_downloaded: bool) -> None:
    write_script(tmp_path / "bin/npm", "")
    missing = setup.missing_with(tmp_path / "bin/node", script, *options)
    assert ("newest/node" in missing, "npm" in missing) == (is_downloaded, is_downloaded)


@pytest.mark.parametrize("version,is_kept", [(25, True), (26, False)])
def test_a_downloaded_node_is_used_until_the_machine_has_a_new_one(setup: Setup, tmp_path: Path, version: int, is_kept: bool) -> None:
    setup.offer_kubectl(pinned=True)
    downloaded_npm = write_script(setup.tools.parent / "bin/npm", "")
    write_script(tmp_path / "bin/npm", "")
    write_script(tmp_path / "bin/node", f"echo {version}")
    setup.run()
    assert downloaded_npm.exists() == is_kept


@pytest.fixture
def downloaded_gcc(setup: Setup) -> Path:
    """Completes the cache, and returns its script for a downloaded gcc."""
    setup.offer_kubectl(pinned=True)
    setup.run()
    (version,) = re.findall(r'\[newest/gcc\]="(.*)"', (ROOT / "test/deps").read_text())
    newest = setup.tools / "newest"
    if newest.is_symlink():  # it leads into this machine's cache
        newest.unlink()
        newest.mkdir()
        for path in (tools_dir() / "newest").glob("python*"):
            (newest / path.name).symlink_to(path)
    (newest / "gcc").mkdir(parents=True)
    (newest / "gcc.stamp").write_text(version)
    return write_script(setup.tools.parent / "bin/gcc", "echo 16.2.0")


@pytest.mark.parametrize("version,is_kept", [("15.3.0", True), ("16.1.0", False)])
def test_a_downloaded_gcc_is_used_until_the_machine_has_a_new_one(setup: Setup, downloaded_gcc: Path, tmp_path: Path, version: str,
                                                                  is_kept: bool) -> None:
    write_script(tmp_path / "bin/gcc", f"echo {version}")
    assert setup.run() == ""
    assert downloaded_gcc.exists() == is_kept


def test_a_downloaded_gcc_is_not_taken_for_that_of_the_machine(setup: Setup, downloaded_gcc: Path) -> None:
    assert setup.run(PATH=f"{downloaded_gcc.parent}/:{setup.env['PATH']}") == ""
    assert downloaded_gcc.exists()


def test_a_check_keeps_a_downloaded_gcc(setup: Setup, downloaded_gcc: Path, tmp_path: Path) -> None:
    write_script(tmp_path / "bin/gcc", "echo 16.1.0")
    subprocess.run([setup.checkout / "test/deps", "--check"], env=setup.env, check=True)
    assert downloaded_gcc.exists()


def test_every_package_has_exactly_one_checksum() -> None:
    tables = re.findall(r"^declare -A CONDA\w*=\(.*?^\)", (ROOT / "test/deps").read_text(), re.M | re.S)
    assert len(tables) == 2
    wanted = {f"{name}-{version}" for name, version in re.findall(r"([a-z][\w.-]*)=(\d[\d.]*)", "".join(tables))}
    lines = [re.fullmatch(r"[0-9a-f]{64}  (?:linux-64|noarch)/(.+)-[^-]+", line) for line in (ROOT / PINS).read_text().splitlines()]
    assert all(lines) and sorted(line[1] for line in lines if line) == sorted(wanted)


def test_an_old_python_is_named(setup: Setup, tmp_path: Path) -> None:
    (tmp_path / "old.sh").write_text("dpkg-query() { echo 3.8.2-0ubuntu2; }")
    deps = setup.start(BASH_ENV=str(tmp_path / "old.sh"))
    (message,) = deps.communicate()[1].splitlines()
    assert deps.returncode == 1 and "need Python 3.10, but this system has 3.8.2" in message
