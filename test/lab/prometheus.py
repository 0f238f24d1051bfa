# SPDX-License-Identifier: Apache-2.0
"""Runs a real Prometheus next to the API server, configured from the chart's ServiceMonitors or PodMonitors as the Prometheus operator
would configure it.

Debian's Prometheus lacks Kubernetes service discovery, so this module lists the objects with Prometheus's permissions and passes the same
addresses and meta labels as static targets. No controller creates Endpoints or token Secrets here: endpoints() creates the Endpoints, and
tokens come from the TokenRequest API."""

import json
import time
import urllib.parse
from pathlib import Path
from typing import Any

from test.chart.chart import Objects
from test.lab import network
from test.lab.api import Api
from test.lab.lab import API_PORT, Lab, tool
from test.lab.process import NotYet, Process
from test.lab.programs import Program

PORT = 9090
TOKEN_PATH = "/var/run/secrets/kubernetes.io/serviceaccount/token"
type Sample = tuple[dict[str, str], float]


def token(lab: Lab, namespace: str, account: str) -> Path:
    """Writes a new token for an existing service account to a file, and returns the path."""
    path = lab.dir / f"token-{account}"
    path.write_text(lab.kubectl("create", "token", account, "-n", namespace).strip())
    return path


def endpoints(lab: Lab, found: Objects) -> None:
    """Creates the Endpoints of the ServiceMonitors' Services, as kube-controller-manager would."""
    for monitor in found.of("ServiceMonitor"):
        service = found.get("Service", monitor["spec"]["selector"]["matchLabels"]["name"])
        (port,) = service["spec"]["ports"]
        pods = [p for p in lab.programs() if ("-controller-" in service["metadata"]["name"]) == (p is lab.controller)]
        lab.api.create(f"/api/v1/namespaces/{lab.namespace}/endpoints", {
            "metadata": {"name": service["metadata"]["name"], "labels": service["metadata"]["labels"]},
            "subsets": [{"ports": [{"name": port["name"], "port": port["targetPort"]}], "addresses": [
                {"ip": p.ips[0], "nodeName": p.host.name,
                 "targetRef": {"kind": "Pod", "name": p.pod_name, "namespace": lab.namespace}} for p in pods]}]})


def _meta(label: str) -> str:
    return label.replace("-", "_").replace(".", "_").replace("/", "_")


def _relabel(monitor: dict[str, Any], endpoint: dict[str, Any]) -> list[dict[str, Any]]:
    """Returns the operator's relabeling rules that select targets and set their labels."""
    role = "service" if monitor["kind"] == "ServiceMonitor" else "pod"
    port = "endpoint_port_name" if role == "service" else "pod_container_port_name"
    labels = monitor["spec"]["selector"]["matchLabels"]
    rules = [{"action": "keep", "source_labels": [f"__meta_kubernetes_{role}_label_{_meta(k)}"], "regex": v}
             for k, v in labels.items()]
    rules.append({"action": "keep", "source_labels": [f"__meta_kubernetes_{port}"], "regex": endpoint["port"]})
    copies = {"namespace": "namespace", "service": "service_name", "pod": "pod_name", "container": "pod_container_name"}
    rules += [{"source_labels": [f"__meta_kubernetes_{v}"], "target_label": k} for k, v in copies.items()]
    rules.append({"source_labels": ["__meta_kubernetes_service_name"], "target_label": "job"} if role == "service" else
                 {"target_label": "job", "replacement": f"{job_name(monitor)}"})
    rules.append({"source_labels": [f"__meta_kubernetes_{role}_label_{_meta(monitor['spec']['jobLabel'])}"],
                  "target_label": "job", "regex": "(.+)", "replacement": "${1}"})
    return rules


def job_name(monitor: dict[str, Any]) -> str:
    return f"{monitor['metadata']['namespace']}/{monitor['metadata']['name']}"


def _targets(lab: Lab, found: Objects, monitor: dict[str, Any], account: Path) -> list[dict[str, Any]]:
    """Returns the targets that discovery would find in the monitor's namespace before relabeling, using Prometheus's permissions."""
    api = Api(lab.sandbox, lab.cp.name, "127.0.0.1", API_PORT, str(lab.ca), account.read_text())
    (namespace,) = monitor["spec"]["namespaceSelector"]["matchNames"]
    pods = {p["metadata"]["name"]: p for p in api.items(f"/api/v1/namespaces/{namespace}/pods")}
    rows: list[tuple[dict[str, Any], str, dict[str, str]]] = []  # the object that supplies the labels, address, meta labels
    if monitor["kind"] == "ServiceMonitor":
        services = {s["metadata"]["name"]: s for s in api.items(f"/api/v1/namespaces/{namespace}/services")}
        for e in api.items(f"/api/v1/namespaces/{namespace}/endpoints"):
            for subset in e.get("subsets", []):
                rows += [(services[e["metadata"]["name"]], f"{a['ip']}:{port['port']}",
                          {"service_name": e["metadata"]["name"], "endpoint_port_name": port["name"],
                           "pod_name": a["targetRef"]["name"]}) for a in subset["addresses"] for port in subset["ports"]]
    else:
        for kind in ("Deployment", "DaemonSet"):
            container = found.container(kind)
            rows += [(pod, f"{pod['status']['podIP']}:{port['containerPort']}",
                      {"pod_name": name, "pod_container_port_name": port["name"]}) for name, pod in pods.items()
                     if pod["spec"]["containers"][0]["name"] == container["name"] for port in container["ports"]]
    role = "service" if monitor["kind"] == "ServiceMonitor" else "pod"
    return [{"targets": [address], "labels": {
        "__meta_kubernetes_namespace": namespace,
        "__meta_kubernetes_pod_container_name": pods[meta["pod_name"]]["spec"]["containers"][0]["name"],
        **{f"__meta_kubernetes_{k}": v for k, v in meta.items()},
        **{f"__meta_kubernetes_{role}_label_{_meta(k)}": v for k, v in owner["metadata"].get("labels", {}).items()}}}
        for owner, address, meta in rows]


def scrape_config(lab: Lab, found: Objects, monitor: dict[str, Any], account: Path,
                  secret: Path | None = None) -> dict[str, Any]:
    """Returns the scrape job for a monitor. `account` is Prometheus's own token file; `secret` is the token from the PodMonitor's
    Secret."""
    (endpoint,) = monitor["spec"]["podMetricsEndpoints" if monitor["kind"] == "PodMonitor" else "endpoints"]
    config: dict[str, Any] = {
        "job_name": job_name(monitor), "honor_labels": endpoint.get("honorLabels", False),
        "scheme": endpoint.get("scheme", "http"), "metrics_path": endpoint.get("path", "/metrics"),
        "relabel_configs": _relabel(monitor, endpoint), "static_configs": _targets(lab, found, monitor, account)}
    if "tlsConfig" in endpoint:
        config["tls_config"] = {"insecure_skip_verify": endpoint["tlsConfig"]["insecureSkipVerify"]}
    if "bearerTokenFile" in endpoint:
        assert endpoint["bearerTokenFile"] == TOKEN_PATH
        config["authorization"] = {"credentials_file": str(account)}
    if "bearerTokenSecret" in endpoint:
        assert secret
        config["authorization"] = {"credentials_file": str(secret)}
    return config


def annotated_pods_config(lab: Lab) -> dict[str, Any]:
    """Returns the usual job for Pods with the annotations `prometheus.io/*`. It has no token and no TLS settings."""
    annotation = "__meta_kubernetes_pod_annotation_"
    targets = [{"targets": [pod["status"]["podIP"]],
                "labels": {annotation + _meta(k): v for k, v in pod["metadata"].get("annotations", {}).items()}}
               for pod in lab.api.items(f"/api/v1/namespaces/{lab.namespace}/pods")]
    return {"job_name": "kubernetes-pods", "static_configs": targets, "relabel_configs": [
        {"action": "keep", "source_labels": [f"{annotation}prometheus_io_scrape"], "regex": "true"},
        {"source_labels": [f"{annotation}prometheus_io_scheme"], "regex": "(https?)", "target_label": "__scheme__"},
        {"source_labels": ["__address__", f"{annotation}prometheus_io_port"], "separator": ":", "target_label": "__address__"}]}


class Prometheus:
    def __init__(self, lab: Lab, scrape: list[dict[str, Any]], groups: list[dict[str, Any]] | None = None) -> None:
        self.lab = lab
        data_dir = lab.dir / "prometheus"
        data_dir.mkdir()
        (data_dir / "rules.json").write_text(json.dumps({"groups": groups or []}))
        (data_dir / "config.json").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "scrape_timeout": "1s", "evaluation_interval": "1s"},
            "rule_files": [str(data_dir / "rules.json")], "scrape_configs": scrape}))
        self.process: Process = lab.process("prometheus", [
            tool("prometheus"), f"--config.file={data_dir}/config.json", f"--storage.tsdb.path={data_dir}/data",
            f"--web.listen-address=127.0.0.1:{PORT}", "--log.level=warn"], netns=lab.cp.name)
        self.process.start()
        lab.wait_for("Prometheus is ready", self._ready, 30)

    def _ready(self) -> bool:
        assert self.process.alive, self.process.tail(5)
        return self.lab.http(self.lab.cp, PORT, "/-/ready")[0] == 200

    def get(self, path: str) -> Any:
        status, body = self.lab.http(self.lab.cp, PORT, path, timeout=10)
        assert status == 200, body
        return json.loads(body)["data"]

    def query(self, expression: str) -> list[Sample]:
        found = self.get("/api/v1/query?query=" + urllib.parse.quote(expression))["result"]
        return [(r["metric"], float(r["value"][1])) for r in found]

    def value(self, expression: str) -> float:
        """Returns the value of a query that has exactly one result."""
        found = self.query(expression)
        assert len(found) == 1, f"{expression}: {found}"
        return found[0][1]

    def wait_value(self, expression: str, value: float, timeout: float = 20) -> None:
        def reached() -> bool | NotYet:
            found = self.query(expression)
            return [v for _, v in found] == [value] or NotYet(found)

        self.lab.wait_for(f"{expression} == {value}", reached, timeout)

    def wait_scrape(self) -> None:
        """Waits until every target has been scraped again, so that queries return no values from before this call."""
        self.wait_value(f"min(timestamp(up)) > bool {time.time()}", 1)

    def wait_up(self, n: int) -> None:
        def scraped() -> bool | NotYet:
            targets = self.get("/api/v1/targets")["activeTargets"]
            errors = [(t["scrapeUrl"], t["lastError"]) for t in targets]
            return (len(targets) == n and [v for _, v in self.query("sum(up)")] == [n]) or NotYet(errors)

        self.lab.wait_for(f"{n} targets are scraped", scraped, 30)

    def firing_alerts(self) -> list[dict[str, Any]]:
        return [a for a in self.get("/api/v1/alerts")["alerts"] if a["state"] == "firing"]

    def firing(self) -> set[str]:
        return {a["labels"]["alertname"] for a in self.firing_alerts()}

    def wait_firing(self, name: str, timeout: float = 40) -> None:
        self.lab.wait_for(f"{name} fires", lambda: name in (f := self.firing()) or NotYet(f), timeout)


def curl(program: Program, host: network.Host, *args: str, path: str = "/metrics", scheme: str = "https",
         port: int = 9120) -> tuple[int, str]:
    """Runs curl on a host and returns (status, body), or (0, error output) without a response."""
    address = program.ips[0]
    r = program.sandbox.run(["curl", "-sS", "--max-time", "10", "-w", "\n%{http_code}", *args,
                             f"{scheme}://{address}:{port}{path}"], netns=host.name, check=False)
    body, _, status = r.stdout.rpartition("\n")
    return (int(status), body) if r.returncode == 0 else (0, r.stderr)
