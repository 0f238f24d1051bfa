# SPDX-License-Identifier: Apache-2.0
"""The interface of all routers. Results are keyed by the neighbor's name, such as "node1". A prefix may be given as a bare IP."""

import abc
import pathlib
import socket
from collections import Counter
from collections.abc import Callable, Iterable
from typing import Any

from test.lab import network
from test.lab.client import Client
from test.lab.client_traffic import EstablishedConnections, TcpProber
from test.lab.lab import Lab, Node, tools_dir
from test.lab.process import NotYet, Process, wait_until
from test.lab.routers import fib, wiring
from test.lab.routers.model import ROUTER_ASN, Neighbor, Path, Session, as_prefix

TIMEOUT_S, POLL_S = 60, 0.1
type Names = Iterable[str] | None  # of neighbors; None means all


def program_argv(tree: str, program: str) -> list[str]:
    """Returns the command that runs a program from an unpacked tree, with the tree's libraries, and with its libc if it has one."""
    root = tools_dir() / "routers" / tree
    if not root.is_dir():
        raise RuntimeError(f"{root} is missing: run `test/deps --bgp`")
    libraries = ":".join(str(p) for pattern in ("lib/*-linux-*", "usr/lib/*-linux-*", "usr/lib/*-linux-*/frr") for p in root.glob(pattern))
    loader = next(root.glob("usr/lib/*/ld-linux*"), None)
    launcher = [str(loader), "--library-path", libraries] if loader else ["env", f"LD_LIBRARY_PATH={libraries}"]
    return [*launcher, str(root / program)]


def connect_unix(path: pathlib.Path) -> socket.socket:
    s = socket.socket(socket.AF_UNIX)
    s.settimeout(TIMEOUT_S)
    try:
        s.connect(str(path))
    except OSError:
        s.close()
        raise
    return s


class Router(abc.ABC):
    """A router on the LAN with a client behind it. It accepts all routes and uses ECMP, and otherwise keeps its software's defaults."""

    def __init__(self, lab: Lab, name: str, tree: str) -> None:
        self.lab, self.name, self._tree = lab, name, tree
        number = next(lab.router_numbers)
        self.host = network.Host(name, wiring.FIRST_HOST_NUMBER + number)
        self._client_host = wiring.ClientHost(f"{name}-client", number)
        self.client = Client(lab.sandbox, self._client_host)
        self.asn, self.port = ROUTER_ASN, 179
        self.neighbors: list[Neighbor] = []
        self.daemons: list[Process] = []
        self.dir = lab.dir / name
        self.config_file = self.dir / "config"
        self._daemon_host = self.host
        self._linked: set[str] = set()
        self.dir.mkdir()
        lab.hosts += [self.host, self._client_host]
        lab.sandbox.run(["sh", "-es"], input=wiring.script(self.host, self._client_host), timeout=TIMEOUT_S)
        self.route_nodes_to_client()

    def __repr__(self) -> str:
        return self.name

    # ---- the network ----

    @property
    def ip(self) -> str:
        """The address to peer with. It changes with configure(multihop=True)."""
        return self._daemon_host.ip

    @property
    def ip6(self) -> str:
        return self._daemon_host.ip6

    def exec(self, *argv: str, check: bool = True) -> str:
        return self.lab.sandbox.run(list(argv), netns=self._daemon_host.name, check=check, timeout=TIMEOUT_S).stdout

    def route_nodes_to_client(self) -> None:
        """Adds the routes for replies to each node that is on the LAN. Call it again after a node's link was recreated."""
        for node in self.lab.nodes:
            self.lab.sandbox.run(["ip", "-force", "-batch", "-"], netns=node.name, check=False,
                                 input=wiring.routes_to_client(self.host, self._client_host))

    def _unnumbered_neighbor(self, node: Node, **settings: Any) -> Neighbor:
        if node.name not in self._linked:
            self.lab.sandbox.run(["sh", "-es"], input=wiring.direct_link(self.host, node.host))
            self._linked.add(node.name)
        return Neighbor(node.name, wiring.link_local(wiring.direct_link_mac(self.host, node.host)), interface=node.name, **settings)

    # ---- starting and stopping ----

    def configure(self, neighbors: list[Neighbor] | None = None, *, router_asn: int = ROUTER_ASN, port: int = 179, over: int = 4,
                  unnumbered: bool = False, extra: str = "", text: str = "", on: Node | None = None, **settings: Any) -> None:
        """Starts the router anew. Without `neighbors`, every node is one, and `settings` are its fields of Neighbor.

        over        the family of the nodes' addresses
        unnumbered  peers over a direct link to each node. On the node, that interface has the router's name.
        extra       text at the end of the configuration. With FRR it begins inside `router bgp`.
        text        the whole configuration, instead of the generated one
        on          runs the software on this node, as another BGP daemon of the cluster

        With a multihop neighbor, the router runs on the client's host, two hops from the nodes. The client then reaches no Service."""
        self.kill()
        if neighbors is not None:
            self.neighbors = neighbors
        elif unnumbered:
            self.neighbors = [self._unnumbered_neighbor(node, **settings) for node in self.lab.nodes]
        else:
            self.neighbors = [Neighbor(node.name, node.ip if over == 4 else node.ip6, **settings) for node in self.lab.nodes]
        self.asn, self.port = router_asn, port
        self._daemon_host = self._client_host if any(n.multihop for n in self.neighbors) else self.host
        if on:
            self._daemon_host = on.host
        self.config_file.write_text(text or "\n".join([*self._config(), extra, ""]))
        self.start()

    def start(self) -> None:
        """Starts the router with its last configuration, and waits until it answers."""
        assert not self.daemons, f"{self} runs already"
        self._start_daemons()

    def stop(self) -> None:
        """Shuts the router down in an orderly way."""
        for daemon in reversed(self.daemons):
            daemon.stop()
        self.kill()

    def kill(self) -> None:
        """Ends the router without a NOTIFICATION, and removes its routes from the kernel."""
        for daemon in reversed(self.daemons):
            daemon.kill()
        self.daemons = []
        if self.kernel_routes():
            self.exec("sh", "-c", "ip nexthop flush; for p in bgp bird; do ip route flush proto $p; ip -6 route flush proto $p; done")

    def pause(self) -> None:
        for daemon in self.daemons:
            daemon.pause()

    def resume(self) -> None:
        for daemon in self.daemons:
            daemon.resume()

    def _start_daemon(self, program: str, args: list[str], query: Callable[[], Any], etc: dict[str, str] | None = None) -> None:
        """Starts a daemon that can write only to the router's directory, and waits until `query` succeeds. `etc` replaces files in /etc."""
        script = f"mount --bind {self.dir} {self.dir}\nmount -o remount,bind,ro /\n"
        for name, content in (etc or {}).items():
            (self.dir / name).write_text(content)
            script += f"mount --bind {self.dir / name} /etc/{name}\n"
        argv = ["sh", "-ec", script + 'exec "$@"', "sh", *program_argv(self._tree, program), *args]
        daemon = Process(self.lab.sandbox, f"{self.name}-{pathlib.Path(program).name}", argv, netns=self._daemon_host.name)
        self.daemons.append(daemon)
        daemon.start()

        def answers() -> bool | NotYet:
            assert daemon.alive, daemon.tail()
            try:
                query()
            except (OSError, RuntimeError) as e:
                return NotYet(e)
            return True
        self.wait(f"{daemon.name} answers", answers)

    # ---- what each software provides ----

    @abc.abstractmethod
    def _config(self) -> Iterable[str]: ...

    @abc.abstractmethod
    def _start_daemons(self) -> None: ...

    @abc.abstractmethod
    def command(self, text: str) -> str:
        """Runs a command of the router's own command line. Raises RuntimeError if the router rejects it."""

    @abc.abstractmethod
    def sessions(self) -> dict[str, Session]: ...

    @abc.abstractmethod
    def prefixes(self) -> set[str]:
        """Returns the prefixes in the BGP table."""

    @abc.abstractmethod
    def paths(self, prefix: str) -> dict[str, Path]:
        """Returns the accepted paths to exactly this prefix."""

    def bfd(self) -> dict[str, str]:
        """Returns the state of each BFD session in lower case, such as "up" or "down"."""
        raise NotImplementedError

    def request_refresh(self) -> None:
        """Sends a ROUTE-REFRESH to every neighbor."""
        raise NotImplementedError

    def updates_received(self) -> dict[str, int]:
        """Returns a counter that grows with each UPDATE that announces a route. FRR counts messages, and BIRD counts prefixes."""
        raise NotImplementedError

    # ---- state ----

    def _names(self) -> dict[str, str]:
        """Maps each address of a neighbor or a node to its name."""
        names = {address: node.name for node in self.lab.nodes for address in (node.ip, node.ip6, wiring.link_local(node.mac))}
        return names | {neighbor.address: neighbor.name for neighbor in self.neighbors}

    def _name_of(self, address: str) -> str:
        return self._names().get(address, address)

    def established(self) -> set[str]:
        return {name for name, session in self.sessions().items() if session.established}

    def resets(self) -> int:
        return sum(session.resets for session in self.sessions().values())

    def table(self) -> dict[str, dict[str, Path]]:
        return {prefix: self.paths(prefix) for prefix in self.prefixes()}

    def kernel_routes(self) -> dict[str, fib.NextHops]:
        """Only FRR and BIRD install routes."""
        return fib.read(self.lab.sandbox, self._daemon_host.name, self._names())

    def next_hops(self, prefix: str) -> fib.NextHops:
        return self.kernel_routes().get(as_prefix(prefix), {})

    def watch_routes(self) -> fib.RouteWatch:
        return fib.RouteWatch(self.lab.sandbox, self._daemon_host.name, self._names())

    def log(self) -> str:
        return "".join(daemon.log() for daemon in self.daemons)

    # ---- waiting; each function waits for exactly these neighbors, so [] waits for none to be left ----

    def wait(self, what: str, condition: Callable[[], Any], timeout: float = TIMEOUT_S) -> Any:
        return wait_until(condition, f"{self}: {what}", timeout, POLL_S, lambda: [d.tail(8) for d in self.daemons] + self.lab.tails())

    def _wait_for_neighbors(self, what: str, read: Callable[[], dict[str, Any]], names: Names, timeout: float,
                            counts: Callable[[Any], bool] = bool) -> dict[str, Any]:
        wanted = {neighbor.name for neighbor in self.neighbors} if names is None else set(names)

        def matches() -> list[dict[str, Any]] | NotYet:
            found = read()
            return [found] if {name for name, value in found.items() if counts(value)} == wanted else NotYet(found)
        return self.wait(f"{what} {sorted(wanted)}", matches, timeout)[0]

    def wait_established(self, names: Names = None, timeout: float = TIMEOUT_S) -> dict[str, Session]:
        return self._wait_for_neighbors("the established sessions are", self.sessions, names, timeout, lambda s: s.established)

    def wait_bfd(self, names: Names = None, timeout: float = TIMEOUT_S) -> None:
        self._wait_for_neighbors("BFD is up with", self.bfd, names, timeout, lambda state: state == "up")

    def wait_paths(self, prefix: str, names: Names = None, timeout: float = TIMEOUT_S) -> dict[str, Path]:
        return self._wait_for_neighbors(f"{prefix} has paths from", lambda: self.paths(prefix), names, timeout)

    def wait_next_hops(self, prefix: str, names: Names = None, timeout: float = TIMEOUT_S) -> fib.NextHops:
        return self._wait_for_neighbors(f"the kernel routes {prefix} to", lambda: self.next_hops(prefix), names, timeout)

    # ---- the client's traffic ----

    def _responder(self, ip: str, port: int, timeout: float) -> str:
        body = self.client.tcp(ip, port, timeout)
        return body.decode().split()[0].rstrip(",") if body else "failed"

    def connections(self, ip: str, count: int, port: int = 80) -> Counter[str]:
        """Makes new connections, one at a time. Counts them by the name of the Pod that replied, or as "failed"."""
        return Counter(self._responder(ip, port, 5) for _ in range(count))

    def wait_reachable(self, ip: str, port: int = 80) -> None:
        """Waits until 30 connections in a row succeed, because a node's kube-proxy may be later than its speaker."""
        self.wait(f"the client reaches {ip}", lambda: all(self.client.tcp(ip, port) for _ in range(30)))

    def open_connections(self, ip: str, count: int = 20, port: int = 80) -> EstablishedConnections:
        return EstablishedConnections(self.lab.sandbox, ip, count, port, self.client.host)

    def prober(self, ip: str, port: int = 80) -> TcpProber:
        return TcpProber(self.lab.sandbox, ip, port, self.client.host)
