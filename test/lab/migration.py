# SPDX-License-Identifier: Apache-2.0
"""The two ways to replace upstream MetalLB's speakers, measured with open connections. Used by the migration tests and benchmark."""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from test.interop.memberlist import Member
from test.lab.lab import Lab, Node
from test.lab.scenario import Outcome, Scenario
from test.lab.upstream_speakers import UpstreamSpeakers, elected_node, start_c_speaker, wait_elected_owners

POD_START_S = 1.0  # from the exit of the old speaker to the start of the new one, if the image is already on the node


class Migration:
    """Starts with an upstream speaker on every node. Each method replaces them all, and measures one IP of each node."""

    def __init__(self, lab: Lab, upstream: UpstreamSpeakers) -> None:
        self.lab, self.upstream = lab, upstream
        for speaker in lab.speakers.values():
            speaker.kill()
            speaker.clear_state()
        self.old: dict[str, Member] = {node.name: upstream.speaker(node, lab.nodes[:n]) for n, node in enumerate(lab.nodes)}
        wait_elected_owners(lab, upstream.ips)
        self.scenario = Scenario(lab, [])
        self.scenario.services = {elected_node(lab, ip).name: [ip] for ip in upstream.ips}
        for node in lab.nodes:
            self.scenario.wait_rules(node)
            node.exec("conntrack", "-F")

    def one_at_a_time(self) -> Outcome:
        """The default rolling update."""
        def replace() -> None:
            for node in self.lab.nodes:
                self._replace(node)
        return self._measure(replace)

    def all_at_once(self, stop_spread: float = 0, start_spread: float = 0) -> Outcome:
        """A rolling update with maxUnavailable=100%. The kubelets are not synchronized: the last old speaker stops `stop_spread` seconds
        after the first, and the last new speaker takes `start_spread` seconds longer to start than the first."""
        def replace_node(n: int) -> None:
            share = n / (len(self.lab.nodes) - 1)
            time.sleep(share * stop_spread)
            self._replace(self.lab.nodes[n], share * start_spread)

        def replace() -> None:
            with ThreadPoolExecutor(len(self.lab.nodes)) as pool:
                list(pool.map(replace_node, range(len(self.lab.nodes))))
        return self._measure(replace)

    def _replace(self, node: Node, delay: float = 0) -> None:
        self.upstream.stop(self.old[node.name])
        self.lab.speakers[node.name].report_creating()
        time.sleep(POD_START_S + delay)
        start_c_speaker(self.lab, node)

    def _measure(self, replace: Callable[[], None]) -> Outcome:
        def until_at_rest() -> None:
            replace()
            wait_elected_owners(self.lab, self.upstream.ips)
        return self.scenario.measure(until_at_rest, 3, patience=3)
