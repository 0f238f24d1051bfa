# SPDX-License-Identifier: Apache-2.0
"""BIRD 2 and 3. Each neighbor is a protocol with the neighbor's name. Commands go straight to the control socket."""

import re
from collections.abc import Iterator

from test.lab.routers.model import Neighbor, Path, Session, as_prefix, family_of
from test.lab.routers.router import Router, connect_unix

BFD_TIMERS = "interval 300 ms; multiplier 3;"


def _field(text: str, label: str) -> str:
    """Returns the value after a label, including its continuation lines."""
    found = re.search(rf"^\s*{label}: *(.*(?:\n\t\t.*)*)", text, re.M)
    return found[1].strip() if found else ""


def _path(text: str) -> Path:
    def attribute(name: str) -> str:
        return _field(text, f"(?:BGP.|bgp_){name}")  # BIRD 2 and BIRD 3

    def number(name: str) -> int | None:
        return int(attribute(name)) if attribute(name) else None

    def communities(name: str) -> frozenset[str]:
        return frozenset(re.sub(", ?", ":", value) for value in re.findall(r"\((.*?)\)", attribute(name)))
    next_hop = next(address for address in attribute("next_hop").split() if address != "::")
    return Path(next_hop, tuple(map(int, attribute("(?:as_)?path").split())), attribute("origin"), number("local_pref"), number("med"),
                communities("community"), communities("large_community"), attribute("ext_community"))


class Bird(Router):
    def _config(self) -> Iterator[str]:
        yield f"router id {self.host.ip}; log stderr all; protocol device {{}}"
        for family in (4, 6):
            yield f"protocol kernel {{ learn; merge paths; ipv{family} {{ export where source = RTS_BGP; }}; }}"
        if any(n.bfd for n in self.neighbors):
            yield f'protocol bfd {{ interface "*" {{ {BFD_TIMERS} }}; multihop {{ {BFD_TIMERS} }}; }}'
        if interfaces := ", ".join(f'"{n.interface}"' for n in self.neighbors if n.interface):
            yield f"protocol radv {{ interface {interfaces} {{ max ra interval 10; default lifetime 0; }}; }}"
        for n in self.neighbors:
            yield from (f"protocol bgp '{n.name}' {{", *self._neighbor_config(n), "}")

    def _neighbor_config(self, n: Neighbor) -> Iterator[str]:
        yield f"debug {{ events }}; local port {self.port} as {self.asn}; neighbor {n.address} as {n.asn};"
        yield f"multihop; source address {self.ip if family_of(n.address) == 4 else self.ip6};" if n.multihop else "direct;"
        if n.interface:
            yield f'interface "{n.interface}";'
        if n.password:
            yield f'password "{n.password}";'
        if n.hold_time is not None:
            yield f"hold time {n.hold_time};"
        if n.keepalive_time:
            yield f"keepalive time {n.keepalive_time};"
        if n.bfd:
            yield f"bfd {{ {n.bfd_options} }};" if n.bfd_options else "bfd on;"
        for family in n.families:
            yield f"ipv{family} {{ import all; export none; extended next hop {'on' if n.interface and family == 4 else 'off'}; }};"
        yield n.options

    def _start_daemons(self) -> None:
        self._start_daemon("usr/sbin/bird", ["-f", "-c", str(self.config_file), "-s", f"{self.dir}/control"], self.sessions)

    def command(self, text: str) -> str:
        output = []
        with connect_unix(self.dir / "control") as s, s.makefile(errors="replace") as lines:
            lines.readline()  # the greeting
            s.sendall(text.encode() + b"\n")
            for line in lines:  # A line starts with a space, with a code and a dash, or, if it is the last, with a code and a space.
                output.append(line[1:] if line[0] == " " else line[5:])
                if re.match(r"[89]\d{3} (?!Network not)", line):
                    raise RuntimeError(f"{self}: {text}: {line}")
                if re.match(r"\d{4} ", line):
                    return "".join(output)
        raise ConnectionResetError(f"{self} has ended")

    def _protocols(self) -> Iterator[tuple[str, str, str]]:
        """Yields the neighbor's name, the protocol's name and the details of each BGP protocol."""
        for text in re.split(r"\n(?=\S)", self.command("show protocols all")):
            if address := _field(text, "Neighbor address"):
                yield self._name_of(address.partition("%")[0]), text.split()[0], text

    def neighbor_details(self) -> dict[str, str]:
        """Returns all that BIRD shows about each neighbor, such as its capabilities."""
        return {name: text for name, _, text in self._protocols()}

    def sessions(self) -> dict[str, Session]:
        found = {}
        protocols, log = list(self._protocols()), self.log()
        for name, protocol, text in protocols:
            state, hold_time = _field(text, "BGP state"), _field(text, "Hold timer").partition("/")[2]
            error = ": ".join(filter(None, (_field(text, "Last error"), _field(text, "Message"))))
            found[name] = Session(state == "Established", state, log.count(f" {protocol}: BGP session closed"),
                                  _field(text, "Neighbor ID"), int(hold_time) if hold_time else None, error)
        return found

    def prefixes(self) -> set[str]:
        return set(re.findall(r"^\S+/\d+", self.command("show route where source = RTS_BGP"), re.M))

    def paths(self, prefix: str) -> dict[str, Path]:
        names = {protocol: name for name, protocol, _ in self._protocols()}
        _, *parts = re.split(r" (?:unicast|unreachable) \[(\S+) ", self.command(f"show route {as_prefix(prefix)} all"))
        return {names[protocol]: _path(text) for protocol, text in zip(parts[::2], parts[1::2]) if protocol in names}

    def bfd(self) -> dict[str, str]:
        rows = re.findall(r"^(\S+) +\S+ +(Up|Down|Init|AdminDown) ", self.command("show bfd sessions"), re.M)
        return {self._name_of(address): state.lower() for address, state in rows}

    def request_refresh(self) -> None:
        is_version_2 = "BIRD 2" in self.command("show status")
        for _, protocol, _ in self._protocols():
            self.command(f"reload in '{protocol}'" if is_version_2 else f"reload bgp in '{protocol}'")

    def updates_received(self) -> dict[str, int]:
        return {name: sum(map(int, re.findall(r"Import updates: +(\d+)", text))) for name, text in self.neighbor_details().items()}
