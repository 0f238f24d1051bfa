# SPDX-License-Identifier: Apache-2.0
"""OpenBGPD, for basic sessions. It installs no routes, and its paths have only the next hop and the AS path."""

import json
from collections.abc import Iterator
from typing import Any

from test.lab import root
from test.lab.routers.model import Path, Session, as_prefix
from test.lab.routers.router import Router, program_argv


class OpenBgpd(Router):
    def _config(self) -> Iterator[str]:
        yield from (f"AS {self.asn}", f"router-id {self.host.ip}", "fib-update no", f'socket "{self.dir}/control"')
        for n in self.neighbors:
            yield from (f"neighbor {n.address} {{", f"remote-as {n.asn}", *(f"announce IPv{family} unicast" for family in n.families), "}")
        yield "allow from any"

    def _start_daemons(self) -> None:
        root.require("OpenBGPD")
        users = f"root:x:0:0::/:/bin/sh\n_openbgpd:x:65534:65534::{self.dir}:/bin/false\n"  # the child processes run as this user
        self._start_daemon("usr/sbin/bgpd", ["-d", "-v", "-f", str(self.config_file)], self.sessions, {"passwd": users})

    def command(self, text: str) -> str:
        return self.exec(*program_argv(self._tree, "usr/sbin/bgpctl"), "-s", f"{self.dir}/control", *text.split())

    def sessions(self) -> dict[str, Session]:
        found = {}
        for peer in json.loads(self.command("-j show neighbor")).get("neighbors", []):
            address, state = peer["remote_addr"], peer["state"]
            resets = self.log().count(f"neighbor {address}: state change Established ->")
            found[self._name_of(address)] = Session(state == "Established", state, resets, peer.get("bgpid", ""))
        return found

    def _rib(self) -> list[dict[str, Any]]:
        return json.loads(self.command("-j show rib")).get("rib", [])

    def prefixes(self) -> set[str]:
        return {path["prefix"] for path in self._rib()}

    def paths(self, prefix: str) -> dict[str, Path]:
        return {self._name_of(path["neighbor"]["remote_addr"]): Path(path["exit_nexthop"], tuple(map(int, path["aspath"].split())))
                for path in self._rib() if path["prefix"] == as_prefix(prefix)}
