# SPDX-License-Identifier: Apache-2.0
"""Copies frames between two interfaces after a delay. The lab's kernel may lack netem.

Run as `python3 -m test.lab.relay INTERFACE INTERFACE [drop-probes]`. Each line on standard input sets the delay in seconds, which starts
at 0. With drop-probes, ARP probes from 0.0.0.0 and neighbor solicitations from :: are dropped."""

import collections
import contextlib
import select
import socket
import sys
import time

from test.lab import linux

SOL_PACKET, PACKET_VNET_HDR, PACKET_IGNORE_OUTGOING, ETH_P_ALL = 263, 15, 23, 3
VNET_HEADER = 10  # bytes before each frame that carry its checksum and segmentation offload state


def open_interface(name: str) -> socket.socket:
    s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    s.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)
    s.setsockopt(SOL_PACKET, PACKET_IGNORE_OUTGOING, 1)
    linux.set_receive_buffer(s, 8 << 20)
    s.bind((name, ETH_P_ALL))
    s.setblocking(False)
    return s


def is_probe(frame: bytes) -> bool:
    if frame[12:14] == b"\x08\x06":
        return frame[28:32] == bytes(4)
    return frame[12:14] == b"\x86\xdd" and frame[22:38] == bytes(16) and frame[54:55] == b"\x87"


def main() -> None:
    a, b = open_interface(sys.argv[1]), open_interface(sys.argv[2])
    drop_probes, delay = "drop-probes" in sys.argv[3:], 0.0
    queue: collections.deque[tuple[float, socket.socket, bytes]] = collections.deque()
    print("ready", flush=True)
    while True:
        ready = select.select([a.fileno(), b.fileno(), 0], [], [], max(queue[0][0] - time.monotonic(), 0) if queue else None)[0]
        if 0 in ready:
            if not (line := sys.stdin.readline()):
                return
            delay = float(line)
        for source, destination in ((a, b), (b, a)):
            with contextlib.suppress(OSError):  # no more frames, or the interface is down
                while source.fileno() in ready:
                    data = source.recv(1 << 17)
                    if not (drop_probes and is_probe(data[VNET_HEADER:])):
                        queue.append((time.monotonic() + delay, destination, data))
        while queue and queue[0][0] <= time.monotonic():
            _, destination, data = queue.popleft()
            with contextlib.suppress(OSError):
                destination.send(data)


if __name__ == "__main__":
    main()
