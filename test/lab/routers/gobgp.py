# SPDX-License-Identifier: Apache-2.0
"""GoBGP, for basic sessions. It installs no routes, and its paths have only the next hop and the AS path."""

import json
from collections.abc import Iterator
from typing import Any

from test.lab.routers.model import Path, Session, as_prefix, family_of
from test.lab.routers.router import Router, program_argv

STATES = ("Unknown", "Idle", "Connect", "Active", "OpenSent", "OpenConfirm", "Established")


def _path(path: dict[str, Any]) -> Path:
    fields = {**attribute for attribute in path["attrs"]}
    return Path(fields["nexthop"], tuple(asn for segment in fields["as_paths"] or [] for asn in segment["asns"]))


class GoBgp(Router):
    def _config(self) -> Iterator[str]:
        yield f'[global.config]\nas = {self.asn}\nrouter-id = "{self.host.ip}"\nport = {self.port}'
        for n in self.neighbors:
            yield f'[[neighbors]]\n[neighbors.config]\nneighbor-address = "{n.address}"\npeer-as = {n.asn}'
            for family in n.families:
                yield f'[[neighbors.afi-safis]]\n[neighbors.afi-safis.config]\nafi-safi-name = "ipv{family}-unicast"'

    def _start_daemons(self) -> None:
        self._start_daemon("usr/bin/gobgpd", ["-f", str(self.config_file), "--pprof-disable"], self.sessions)

    def command(self, text: str) -> str:
        return self.exec(*program_argv(self._tree, "usr/bin/gobgp"), *text.split())

    def sessions(self) -> dict[str, Session]:
        found = {}
        for peer in (peer["state"] for peer in json.loads(self.command("-j neighbor")) or []):
            name, state = self._name_of(peer["neighbor_address"]), STATES[peer.get("session_state", 0)]
            resets = len(self.daemons[0].lines(msg="Peer Down", Key=peer["neighbor_address"]))
            found[name] = Session(state == "Established", state, resets, peer.get("router_id", ""))
        return found

    def _rib(self, family: int) -> dict[str, Any]:
        return json.loads(self.command(f"-j global rib -a ipv{family}"))

    def prefixes(self) -> set[str]:
        return {*self._rib(4), *self._rib(6)}

    def paths(self, prefix: str) -> dict[str, Path]:
        return {self._name_of(path["neighbor-ip"]): _path(path) for path in self._rib(family_of(prefix)).get(as_prefix(prefix), [])}
