# SPDX-License-Identifier: Apache-2.0
"""Reads what the plugin and the Announced condition say about BGP."""

import json
from typing import Any

from test.lab import bgp
from test.lab.lab import Lab
from test.lab.process import NotYet
from test.lab.routers import Router

SERVICES = "/api/v1/namespaces/default/services"


def plugin(lab: Lab, *args: str, code: int = 0, input: str | None = None) -> str:
    r = lab.sandbox.run([str(lab.build / "kubectl-metallb"), *args], netns=lab.cp.name, check=False, input=input,
                        env={"KUBECONFIG": str(lab.kubeconfig)})
    assert r.returncode == code, f"{args}: exit code {r.returncode}\n{r.stdout}{r.stderr}"
    return r.stdout + r.stderr


def wait_why(lab: Lab, text: str) -> None:
    def matches() -> bool | NotYet:
        output = plugin(lab, "why", "web")
        return text in output.splitlines()[0] or NotYet(output)
    lab.wait_for(f"`why` says {text!r}", matches, 40, 0.5)


def wait_sessions(lab: Lab, **expected: Any) -> list[dict[str, Any]]:
    def matches() -> list[dict[str, Any]] | NotYet:
        sessions = json.loads(plugin(lab, "bgp", "-o", "json"))["sessions"]
        alike = [session for session in sessions if expected.items() <= session.items()]
        return sessions if len(alike) == len(lab.nodes) else NotYet(sessions)
    return lab.wait_for(f"every session has {expected}", matches, 40, 0.5)


def wait_condition(lab: Lab, reason: str, text: str = "", name: str = "web", timeout: float = 25) -> str:
    """The default timeout is shorter than the time for which the controller waits for a restart."""
    def matches() -> str | NotYet:
        conditions = lab.api.get(f"{SERVICES}/{name}")["status"].get("conditions", [])
        return next((c["message"] for c in conditions if c["reason"] == reason and text in c["message"]), NotYet(conditions))
    return lab.wait_for(f"{name} has the reason {reason} with {text!r}", matches, timeout, 0.2)


def announce_web(lab: Lab, router: Router) -> str:
    """Announces the Service "web" from all nodes, and returns its IP."""
    router.configure()
    bgp.peer(lab, router)
    bgp.advertisement(lab)
    lab.service("web", lab.web)
    address = lab.wait_address("web")
    router.wait_paths(address)
    wait_why(lab, f"{address} is announced by BGP from node1, node2, node3")
    message = wait_condition(lab, "Announced")
    assert message == "announced by BGP", message
    return address
