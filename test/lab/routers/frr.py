# SPDX-License-Identifier: Apache-2.0
"""FRR: zebra, bgpd and, when needed, bfdd. Commands go straight to a daemon's socket, as those of vtysh do."""

import json
from collections.abc import Iterator
from typing import Any

from test.lab.routers.model import Neighbor, Path, Session, as_prefix, family_of
from test.lab.routers.router import Router, connect_unix, program_argv

GROUPS = "root:x:0:\nfrrvty:x:0:root\n"  # the daemons refuse to run as a user outside frrvty
WELL_KNOWN = {"graceful-shutdown": "65535:0", "blackhole": "65535:666", "no-export": "65535:65281", "no-advertise": "65535:65282",
              "local-AS": "65535:65283", "no-peer": "65535:65284", "internet": "0:0"}


def _neighbor_config(n: Neighbor) -> Iterator[str]:
    yield f"interface remote-as {n.asn}" if n.interface else f"remote-as {n.asn}"
    if n.password:
        yield f"password {n.password}"
    if n.hold_time is not None:
        yield f"timers {n.keepalive_time or n.hold_time // 3} {n.hold_time}"
    if n.bfd:
        yield "bfd"
    if n.bfd_options:
        yield f"bfd profile {n.name}"
    yield from n.options.splitlines()


def _session(peer: dict[str, Any]) -> Session:
    error = (peer[key] for key in ("lastResetDueTo", "lastNotificationReason", "lastShutdownDescription") if key in peer)
    return Session(peer["bgpState"] == "Established", peer["bgpState"], peer["connectionsDropped"], peer["remoteRouterId"],
                   peer["bgpTimerHoldTimeMsecs"] // 1000, ": ".join(error))


def _path(path: dict[str, Any]) -> Path:
    def text(attribute: str) -> str:
        return path.get(attribute, {}).get("string", "")
    return Path(path["nexthops"][0]["ip"], tuple(int(asn) for asn in text("aspath").split() if asn.isdigit()), path["origin"],
                path.get("locPrf"), path.get("metric"), frozenset(WELL_KNOWN.get(c, c) for c in text("community").split()),
                frozenset(text("largeCommunity").split()), text("extendedCommunity"), path.get("stale", False))


class Frr(Router):
    def _config(self) -> Iterator[str]:
        yield from (f"router bgp {self.asn}", f"bgp router-id {self.host.ip}", "bgp log-neighbor-changes", "no bgp ebgp-requires-policy",
                    "no bgp default ipv4-unicast", "bgp bestpath as-path multipath-relax")
        for n in self.neighbors:
            neighbor = f"neighbor {n.interface or n.address}"
            yield from (f"{neighbor} {line}" for line in _neighbor_config(n))
            if n.multihop:
                yield f"{neighbor} update-source {self.ip if family_of(n.address) == 4 else self.ip6}"
            if n.multihop and n.asn != self.asn:
                yield f"{neighbor} ebgp-multihop"
            for family in n.families:
                yield from (f"address-family ipv{family} unicast", f"{neighbor} activate", "exit-address-family")

    def _start_frr_daemon(self, name: str, config: str, *args: str) -> None:
        common = ["--user=root", "--group=root", "--log=stdout", "--vty_port=0", f"--vty_socket={self.dir}",
                  f"--socket={self.dir}/zserv", f"--pid_file={self.dir}/{name}.pid", f"--config_file={config}"]
        self._start_daemon(f"usr/lib/frr/{name}", [*common, *args], lambda: self.command("show version", name), {"group": GROUPS})

    def _start_daemons(self) -> None:
        self._start_frr_daemon("zebra", "/dev/null")
        if " bfd" in self.config_file.read_text():
            profiles = self.dir / "bfdd.conf"
            profiles.write_text("bfd\n" + "".join(f"profile {n.name}\n{n.bfd_options}\nexit\n" for n in self.neighbors if n.bfd_options))
            version_has_control_socket = "--bfdctl" in self.exec(*program_argv(self._tree, "usr/lib/frr/bfdd"), "--help")
            self._start_frr_daemon("bfdd", str(profiles), *[f"--bfdctl={self.dir}/bfdctl"] * version_has_control_socket)
        self._start_frr_daemon("bgpd", str(self.config_file), f"--bgp_port={self.port}")
        assert "on config line" not in self.log(), self.log()

    def command(self, text: str, daemon: str = "bgpd") -> str:
        """Runs one command for each line. "configure" enters the configuration mode."""
        output = ""
        with connect_unix(self.dir / f"{daemon}.vty") as s:
            for line in ["enable", *text.splitlines()]:
                s.sendall(line.encode() + b"\0")
                reply = bytearray()
                while reply[-4:-1] != b"\0\0\0":  # a status byte follows
                    if not (chunk := s.recv(1 << 16)):
                        raise ConnectionResetError(f"{self}: {daemon} has ended")
                    reply += chunk
                output += reply[:-4].decode(errors="replace")
                if reply[-1] > 1:  # 1 is a warning, such as for a prefix that is not in the table
                    raise RuntimeError(f"{self}: {line}: {output}")
        return output

    def show(self, what: str, daemon: str = "bgpd") -> Any:
        return json.loads(self.command(f"show {what} json", daemon))

    def neighbor_details(self) -> dict[str, Any]:
        """Returns all that FRR knows about each neighbor, such as its capabilities and message counters."""
        return {self._name_of(address): peer for address, peer in self.show("bgp neighbors").items()}

    def sessions(self) -> dict[str, Session]:
        return {name: _session(peer) for name, peer in self.neighbor_details().items()}

    def prefixes(self) -> set[str]:
        return {*self.show(f"bgp ipv{family} unicast").get("routes", {}) for family in (4, 6)}

    def paths(self, prefix: str) -> dict[str, Path]:
        found = self.show(f"bgp ipv{family_of(prefix)} unicast {as_prefix(prefix)}").get("paths", [])
        return {p["peer"].get("interface") or self._name_of(p["peer"]["peerId"]): _path(p) for p in found if not p.get("removed")}

    def bfd(self) -> dict[str, str]:
        return {self._name_of(peer["peer"]): peer["status"] for peer in self.show("bfd peers", "bfdd")}

    def request_refresh(self) -> None:
        self.command("clear bgp ipv4 unicast * soft in\nclear bgp ipv6 unicast * soft in")

    def updates_received(self) -> dict[str, int]:
        return {name: peer["messageStats"]["updatesRecv"] for name, peer in self.neighbor_details().items()}
