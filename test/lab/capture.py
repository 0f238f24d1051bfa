# SPDX-License-Identifier: Apache-2.0
"""Captures the frames on one host's link and dissects them with Wireshark's tshark, as an independent check of the speaker's frames."""

import struct
from collections.abc import Callable
from dataclasses import dataclass, fields
from typing import TYPE_CHECKING

from test.lab import network

if TYPE_CHECKING:
    from test.lab.lab import Lab


@dataclass(frozen=True)
class DissectedFrame:
    """One frame as tshark's field values. A missing field is empty, and multiple values are joined by commas."""

    time: str
    len: str
    eth_src: str
    eth_dst: str
    arp_op: str
    arp_sha: str
    arp_spa: str
    arp_tha: str
    arp_tpa: str
    ip6_src: str
    ip6_dst: str
    hops: str
    type: str
    code: str
    sum_status: str  # "1": the checksum is valid
    r: str
    s: str
    o: str
    target: str
    lladdr: str
    malformed: str
    expert: str

    @property
    def kind(self) -> str:
        """"request", "reply", "solicit", "advert", or "" for any other frame."""
        return {"1": "request", "2": "reply"}.get(self.arp_op) or {
            "135": "solicit", "136": "advert"}.get(self.type, "")


TSHARK_FIELDS = {
    "time": "frame.time_epoch", "len": "frame.len", "eth_src": "eth.src", "eth_dst": "eth.dst", "arp_op": "arp.opcode",
    "arp_sha": "arp.src.hw_mac", "arp_spa": "arp.src.proto_ipv4", "arp_tha": "arp.dst.hw_mac",
    "arp_tpa": "arp.dst.proto_ipv4", "ip6_src": "ipv6.src", "ip6_dst": "ipv6.dst", "hops": "ipv6.hlim",
    "type": "icmpv6.type", "code": "icmpv6.code", "sum_status": "icmpv6.checksum.status", "r": "icmpv6.nd.na.flag.r",
    "s": "icmpv6.nd.na.flag.s", "o": "icmpv6.nd.na.flag.o", "target": "", "lladdr": "icmpv6.opt.linkaddr",
    "malformed": "_ws.malformed", "expert": "_ws.expert.message"}
TARGET_FIELDS = ("icmpv6.nd.ns.target_address", "icmpv6.nd.na.target_address")


class Capture:
    """A packet capture that runs from its creation until stop()."""

    def __init__(self, lab: Lab, host: network.Host = network.CLIENT, device: str = "eth0", bpf_filter: str = "arp or ip6") -> None:
        self.lab = lab
        self.file = lab.dir / f"{host.name}-{device}.pcap"
        self.recorder = lab.process(f"record-{host.name}-{device}", [str(lab.build / "lab/record"), device, bpf_filter, str(self.file)],
                                    netns=host.name)
        self.recorder.start()
        lab.wait_for("the capture has started", lambda: "listening on" in self.recorder.log())

    def stop(self) -> None:
        self.recorder.stop()

    def timed_frames(self) -> list[tuple[float, bytes]]:
        """Returns (kernel timestamp in seconds, bytes) for each frame so far. Fast, because it does not run tshark."""
        data, at, found = self.file.read_bytes(), 24, []
        while at + 16 <= len(data):
            seconds, micros, length = struct.unpack("<III", data[at:at + 12])
            if at + 16 + length > len(data):
                break
            found.append((seconds + micros / 1e6, data[at + 16:at + 16 + length]))
            at += 16 + length
        return found

    def frames(self, since: int = 0) -> list[bytes]:
        """Returns the frames from index `since` on."""
        return [frame for _, frame in self.timed_frames()[since:]]

    def dissect(self, want: Callable[[DissectedFrame], bool] = lambda _: True) -> list[DissectedFrame]:
        """Dissects the frames so far with tshark and returns those that satisfy `want`, in order."""
        argv = ["tshark", "-n", "-r", str(self.file), "-T", "fields", "-E", "separator=|", "-E", "aggregator=,"]
        for name in TSHARK_FIELDS.values():
            for field in [name] if name else TARGET_FIELDS:
                argv += ["-e", field]
        # The file is still being written and may end within a frame. tshark then reports an error but prints the complete frames.
        out = self.lab.sandbox.run(argv, check=False, timeout=120).stdout
        at = list(TSHARK_FIELDS).index("target")
        found = []
        for line in out.split("\n"):
            values = line.split("|", len(TSHARK_FIELDS))
            if len(values) == len(TSHARK_FIELDS) + 1:
                values[at:at + 2] = [values[at] or values[at + 1]]
                found.append(DissectedFrame(*values))
        assert len(TSHARK_FIELDS) == len(fields(DissectedFrame))
        return [s for s in found if want(s)]
