# SPDX-License-Identifier: Apache-2.0
"""The CPU architectures for which images are built, and how to run their binaries here with QEMU user-mode emulation."""

import os
import shutil
import subprocess
from dataclasses import dataclass
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


@dataclass(frozen=True)
class Platform:
    name: str
    qemu: str
    debian: str
    oci: tuple[str, str]  # architecture, variant
    elf: tuple[int, int]  # ELF class (1: 32 bits, 2: 64 bits), machine

    def run(self, *command: str) -> list[str]:
        """Returns the argv that runs a statically linked binary of this platform on this machine."""
        machine = os.uname().machine
        return list(command) if {"x86_64": "amd64", "aarch64": "arm64"}.get(machine) == self.name else \
            [tool(f"qemu-{self.qemu}-static"), *command]


PLATFORMS = [
    Platform("amd64", "x86_64", "amd64", ("amd64", ""), (2, 62)),
    Platform("arm64", "aarch64", "arm64", ("arm64", "v8"), (2, 183)),
    Platform("armv7", "arm", "armhf", ("arm", "v7"), (1, 40)),
    Platform("riscv64", "riscv64", "riscv64", ("riscv64", ""), (2, 243)),
]


def foreign() -> list[Platform]:
    return [b for b in PLATFORMS if b.run("") != [""]]


# Tests that cannot run under QEMU user mode, as "file" or "file:test", with the reason.
NO_PACKET_SOCKETS = "libpcap asks SIOCETHTOOL before it opens a packet socket, which qemu answers with ENOSYS"
NO_NEIGHBOR_TABLE = "qemu knows no RTM_GETNEIGH and answers EOPNOTSUPP"
NOT_UNDER_QEMU: dict[str, str] = {
    "check_relist": NO_PACKET_SOCKETS,
    "check_dataplane": NO_PACKET_SOCKETS,
    "check_dataplane_probe": NO_PACKET_SOCKETS,
    "check_dataplane_join": NO_PACKET_SOCKETS,
    "check_dataplane_nodes": NO_PACKET_SOCKETS,
    "check_dataplane_links": NO_PACKET_SOCKETS,
    "check_dataplane_load": NO_PACKET_SOCKETS,
    "check_dataplane_macvlan": NO_PACKET_SOCKETS,
    "check_dataplane_rate": NO_PACKET_SOCKETS,
    "check_dataplane_routes": NO_PACKET_SOCKETS,
    "check_dataplane_ndp": NO_PACKET_SOCKETS,
    "check_packet_socket": NO_PACKET_SOCKETS,
    "check_neigh": NO_NEIGHBOR_TABLE,
    **{f"check_reach:{test}": NO_NEIGHBOR_TABLE for test in (
        "gateway_is_a_witness", "live_neighbor_is_found_among_dead_ones", "gateway_that_answers_pings_gets_one_query",
        "queries_for_dead_hosts_are_paced", "neighbor_that_ignores_pings_is_found_behind_a_dead_gateway", "gateway_mac_is_resolved",
        "hosts_are_read_for_one_interface", "gateway_is_lacking_once_its_route_is_gone_and_not_while_it_is_silent")},
    "check_reach:syn_is_answered_and_reset": "the test finds a socket's network namespace with SIOCGSKNS, which qemu does not know",
    "check_execcred:unrunnable_plugin_is_reported": "qemu's vfork copies memory: posix_spawn() does not learn that exec failed",
}


@cache
def tools_dir() -> Path:
    return Path(subprocess.run([ROOT / "test/deps", "--dir"], capture_output=True, text=True, check=True).stdout.strip())


def tool(name: str) -> str:
    """Returns the path of a tool from the test/deps cache or from PATH."""
    built = tools_dir() / name
    return str(built) if built.exists() else shutil.which(name) or name


def unit_tests() -> list[str]:
    return sorted(p.stem for p in (ROOT / "test/unit").rglob("check_*.c") if p.stem not in NOT_UNDER_QEMU)


def has_unsupported(program: str) -> bool:
    return any(name.startswith(f"{program}:") for name in NOT_UNDER_QEMU)


def is_unsupported(row: str) -> bool:
    """Returns True if this result name belongs to a test that cannot run under QEMU."""
    return any(f":{test}:" in row for file, _, test in (n.partition(":") for n in NOT_UNDER_QEMU) if test and row.startswith(file + ":"))
