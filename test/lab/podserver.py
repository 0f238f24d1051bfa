# SPDX-License-Identifier: Apache-2.0
"""The server in a lab Pod. Replies with its name over HTTP and UDP.

Binds the Pod's own addresses rather than the wildcard, because a UDP reply from a wildcard socket would have the node's source address and
never reach the client.

Run as `python3 podserver.py NAME PORT ADDRESS...`. SIGUSR1 aborts all connections."""

import contextlib
import selectors
import signal
import socket
import struct
import sys


def main() -> None:
    name, port = sys.argv[1].encode(), int(sys.argv[2])
    waiting = selectors.DefaultSelector()
    for address in sys.argv[3:]:
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        listener = socket.socket(family, socket.SOCK_STREAM)
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.bind((address, port))
        listener.listen(256)
        waiting.register(listener, selectors.EVENT_READ, "listener")
        datagrams = socket.socket(family, socket.SOCK_DGRAM)
        datagrams.bind((address, port))
        waiting.register(datagrams, selectors.EVENT_READ, "udp")
    pending: dict[socket.socket, bytes] = {}
    signal.signal(signal.SIGUSR1, lambda *_: abort(list(pending)))
    while True:
        for key, _ in waiting.select():
            s = key.fileobj
            assert isinstance(s, socket.socket)
            try:
                if key.data == "listener":
                    c, _peer = s.accept()
                    waiting.register(c, selectors.EVENT_READ, "tcp")
                    pending[c] = b""
                elif key.data == "udp":
                    payload, peer = s.recvfrom(2048)
                    s.sendto(name + b" " + payload, peer)
                else:
                    serve(waiting, pending, s, name)
            except OSError:
                if key.data == "tcp":
                    forget(waiting, pending, s)


def abort(connections: list[socket.socket]) -> None:
    """Makes the main loop close the connections, without waiting for their peers."""
    for s in connections:
        with contextlib.suppress(OSError):  # the peer has reset it
            s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            s.shutdown(socket.SHUT_RD)


def forget(waiting: selectors.BaseSelector, pending: dict[socket.socket, bytes], s: socket.socket) -> None:
    waiting.unregister(s)
    del pending[s]
    s.close()


def serve(waiting: selectors.BaseSelector, pending: dict[socket.socket, bytes], s: socket.socket, name: bytes) -> None:
    """Serves the requests that have arrived on a connection. Supports keep-alive, so that a test can keep a connection open."""
    data = s.recv(4096)
    if not data:
        forget(waiting, pending, s)
        return
    pending[s] += data
    while b"\r\n\r\n" in pending[s]:
        request, _, pending[s] = pending[s].partition(b"\r\n\r\n")
        close = b"connection: close" in request.lower()
        body = b"%s, to %s\n" % (name, s.getpeername()[0].encode())
        s.sendall(b"HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n%s\r\n%s"
                  % (len(body), b"Connection: close\r\n" if close else b"", body))
        if close:
            forget(waiting, pending, s)
            return


if __name__ == "__main__":
    main()
