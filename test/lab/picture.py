# SPDX-License-Identifier: Apache-2.0
"""`make picture`: draws docs/dashboard.svg, the chart's dashboard over a few minutes of a real cluster in which Services are created and
used, and a node loses power and returns."""

import threading
import time
from typing import Any
from urllib.parse import quote

from test.chart.chart import CHART
from test.e2e.docs.test_metrics import monitored_lab
from test.lab import root
from test.lab.dashboard_svg import Labels, Series, draw
from test.lab.lab import Lab
from test.lab.monitoring import dashboard, expression, legend
from test.lab.prometheus import Prometheus

OUTPUT = CHART.parents[1] / "docs/dashboard.svg"
STEP_S = 2
NAMES = ("shop/web", "shop/api", "shop/search", "mail/smtp", "mail/imap", "git/ssh", "git/web", "dns/resolver", "data/postgres",
         "data/redis", "media/stream", "home/hub")


def clients(lab: Lab, ended: threading.Event) -> None:
    """Sends ARP requests for every Service IP until `ended` is set."""
    while not ended.wait(0.2):
        for name in NAMES:
            namespace, service = name.split("/")
            for ip in lab.addresses(service, namespace):
                lab.client.who_has(ip, 0.05)


def run_scenario(lab: Lab) -> None:
    lab.pool("home", "10.4.11.0/28")
    lab.pool("office", "10.4.12.0-10.4.12.7", autoAssign=False)
    lab.advertisement("all")
    for namespace in sorted({n.split("/")[0] for n in NAMES}):
        lab.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})
    for i, name in enumerate(NAMES):
        namespace, service = name.split("/")
        lab.service(service, lab.web, namespace=namespace, annotations={"metallb.io/address-pool": "office"} if i % 4 == 3 else {})
        time.sleep(10)
    node = lab.nodes[1]
    node.power_off()
    time.sleep(50)
    node.power_on()
    time.sleep(70)  # the node takes its IPs back after 30 s
    lab.delete_service("hub", "home")
    time.sleep(10)


def picture(p: Prometheus, started: float, ended: float) -> str:
    def query_series(target: dict[str, Any]) -> Series:
        query = quote(expression(target, rate_interval="20s"))
        found = p.get(f"/api/v1/query_range?query={query}&start={started}&end={ended}&step={STEP_S}")["result"]
        return {legend(target, s["metric"]): [(float(t), float(v)) for t, v in s["values"] if v != "NaN"] for s in found}

    def query_table(target: dict[str, Any]) -> Labels:
        return [labels for labels, _ in p.query(expression(target))]

    return draw(dashboard(), query_series, query_table, started, ended)


def main() -> None:
    root.ensure("test.lab.picture")
    with monitored_lab() as monitored:
        done, started = threading.Event(), time.time()
        client_thread = threading.Thread(target=clients, args=(monitored.lab, done), daemon=True)
        client_thread.start()
        run_scenario(monitored.lab)
        done.set()
        client_thread.join()
        OUTPUT.write_text(picture(monitored.prometheus, started, time.time()))


if __name__ == "__main__":
    main()
