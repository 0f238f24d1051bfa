# SPDX-License-Identifier: Apache-2.0
"""Compares what the plugin predicts and advises with what the controller does and reports."""

import json
import re
from typing import Any

from test.e2e.plugin.test_cli import plugin_output, run
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import NotYet

VARIANT = "asan"
LAB = {"nodes": 1}


def wait_output(lab: Lab, pattern: str, *args: str, timeout: float = 30) -> str:
    def matches() -> str | NotYet:
        text = plugin_output(lab, *args)
        return text if re.search(pattern, text) else NotYet(text)
    return lab.wait_for(f"{args} prints {pattern}", matches, timeout, 0.5)


def namespace(name: str, **labels: str) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}


def selecting(team: str) -> dict[str, Any]:
    return {"namespaceSelectors": [{"matchLabels": {"team": team}}]}


def pool(name: str, addresses: str, **spec: Any) -> dict[str, Any]:
    return {"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool", "metadata": {"name": name, "namespace": NAMESPACE},
            "spec": {"addresses": [addresses], **spec}}


def plan(lab: Lab, *objects: dict[str, Any], code: int = 0) -> str:
    return plugin_output(lab, "plan", "-f", "-", code=code, input="\n---\n".join(map(json.dumps, objects)))


def wait_counted(lab: Lab, *pools: str) -> None:
    lab.wait_for("the controller counts the pools", lambda: all(lab.pool_status(name).get("availableIPv4") for name in pools))


# ---- a pool whose namespaces do not exist ----

def test_misspelled_selector_gets_the_warning_of_the_condition(lab: Lab) -> None:
    lab.apply(namespace("sales", team="sales"))
    lab.advertisement("ad")
    wrong = pool("team", "10.4.8.70/31", serviceAllocation={**selecting("slaes"), "namespaces": ["slaes"]})
    planned = plan(lab, wrong)
    lab.apply(wrong)
    message = lab.wait_for("the pool waits", lambda: next(
        (c["message"] for c in lab.pool_status("team").get("conditions", []) if c["reason"] == "Waiting"), None))
    assert "namespaceSelectors" in message and '"slaes"' in message
    assert f"warning: IPAddressPool team: {message}. Correct" in planned
    assert re.search(rf"IPAddressPool +team +{re.escape(message)}", plugin_output(lab, "status"))
    assert re.search(rf"(?m)^warning +namespaces +pool team: {re.escape(message)}", run(lab, "check").stdout)
    right = pool("team", "10.4.8.70/31", serviceAllocation=selecting("sales"))
    assert "serviceAllocation" not in plan(lab, right)
    lab.apply(right)
    assert "serviceAllocation" not in plugin_output(lab, "status") + run(lab, "check").stdout


# ---- Namespaces in the files of `plan` ----

def test_plan_predicts_what_a_label_does(lab: Lab) -> None:
    lab.apply([namespace("shop", team="shop"), namespace("stock", team="shop")])
    lab.pool("team", "10.4.8.72/31", serviceAllocation=selecting("shop"))
    lab.pool("open", "10.4.8.80/31")
    lab.advertisement("ad")
    wait_counted(lab, "team", "open")
    lab.service("web", lab.web, namespace="shop")
    assert lab.wait_address("web", "shop") == "10.4.8.72"
    assert plan(lab, namespace("shop", team="shop")) == "no Service would change\n"
    renumbered = r"shop/web +renumbered +10.4.8.72 \(team\) -> 10.4.8.80 \(open\)\n"
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node1"}}
    text = plan(lab, namespace("shop"), lab.service_object("web", namespace="shop"), node, code=2)
    assert re.search(renumbered, text) and text.endswith("\nignored in the files: Service shop/web; Node node1\n"), text
    lab.apply(namespace("shop"))
    lab.wait_for("the controller does what was predicted", lambda: lab.addresses("web", "shop") == ["10.4.8.80"])


# ---- whose pool it is ----

def test_pools_marks_the_pools_that_a_namespace_gets_ips_from(lab: Lab) -> None:
    lab.apply([namespace("bank", team="money"), namespace("blog")])
    lab.pool("money", "10.4.8.74/31", serviceAllocation={**selecting("money"), "priority": 7})
    lab.pool("open", "10.4.8.82/31")
    wait_counted(lab, "money", "open")
    assert re.search(r"PRIORITY +NAMESPACES\nmoney .* 7 +bank \(team=money\)\nopen .* - +all\n", plugin_output(lab, "pools", "-o", "wide"))
    for name, usable, address in (("bank", "yes", "10.4.8.74"), ("blog", "no", "10.4.8.82")):
        assert re.search(rf"USABLE IN {name}\nmoney .* {usable}\nopen .* yes\n", plugin_output(lab, "pools", "-n", name))
        assert [p["usable"] for p in json.loads(plugin_output(lab, "pools", "-n", name, "-o", "json"))["pools"]] == [usable, "yes"]
        lab.service("web", namespace=name)
        assert lab.wait_address("web", name) == address


# ---- the controller's own reason ----

def replace_controller(lab: Lab, *args: str) -> None:
    """The plugin reads the flags from the Pod, so the Pod is replaced too."""
    assert lab.controller
    path = lab.controller.pod_path
    pod = lab.api.get(path)
    pod["spec"]["containers"][0]["args"] = list(args)
    lab.controller.stop()
    lab.controller.delete_pod()
    lab.api.create(path.rsplit("/", 1)[0], {"metadata": {k: pod["metadata"][k] for k in ("name", "labels")}, "spec": pod["spec"]})
    lab.api.patch(f"{path}/status", {"status": pod["status"]})
    lab.controller.start(args=list(args))
    lab.wait_for("the controller is ready", lambda: lab.program_ready(lab.controller), 30)


def test_why_the_event_and_pools_name_the_reuse_delay(lab: Lab) -> None:
    lab.after_test.append(lambda: replace_controller(lab))
    replace_controller(lab, "--reuse-delay=10m")
    lab.pool("lan", "10.4.8.76/32")
    lab.service("old")
    lab.wait_address("old")
    lab.service("early")
    wait_output(lab, "is full", "why", "early")
    lab.delete_service("old")
    lab.service("late")
    lab.service("asks", annotations={"metallb.io/loadBalancerIPs": "10.4.8.76"})
    reason = "10.4.8.76 was released recently and is in its cool-down (--reuse-delay). Wait for the cool-down to end"
    for name in ("early", "late", "asks"):
        lab.wait_for(f"the event of {name} names the delay",
                     lambda name=name: any(reason in e["message"] for e in lab.events(name)) or NotYet(lab.events(name)))
        text = wait_output(lab, r"\A.*" + re.escape(reason), "why", name)
        assert "could assign" not in text and "has not assigned" not in text, text
    assert not any("Add a range" in e["message"] for e in lab.events("late"))
    wait_output(lab, r"\nlan +\S+ +0 +0 +1 .*\npool lan: 1 released IP is in its cool-down \(--reuse-delay=10m\)\n", "pools")


def test_why_names_a_policy_that_refuses_the_status(lab: Lab) -> None:
    """The controller records the event after 30 s of refusals."""
    group = "admissionregistration.k8s.io/v1"
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["services/status"]}
    lab.apply([{"apiVersion": group, "kind": "ValidatingAdmissionPolicy", "metadata": {"name": "frozen"}, "spec": {
                    "matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "false", "message": "it is frozen"}]}},
               {"apiVersion": group, "kind": "ValidatingAdmissionPolicyBinding", "metadata": {"name": "frozen"}, "spec": {
                   "policyName": "frozen", "validationActions": ["Deny"]}}])
    lab.after_test.append(lambda: lab.kubectl("delete", "validatingadmissionpolicybinding,validatingadmissionpolicy", "frozen"))
    probe = ("patch", "service", "kubernetes", "--subresource=status", "--dry-run=server", "-p", '{"status": {}}')
    lab.wait_for("the policy is in force", lambda: "patched" not in lab.kubectl(*probe, check=False), 20, 0.3)
    lab.pool("lan", "10.4.8.78/32")
    lab.service("web")
    wait_output(lab, r"\Adefault/web: no external IP: the status is out of date .*it is frozen", "why", "web", timeout=90)


# ---- a Node without a speaker ----

def test_why_advises_deleting_a_node_only_if_it_is_not_ready(lab: Lab) -> None:
    lab.api.create("/api/v1/nodes", {"metadata": {"name": "bare"}, "status": {
        "addresses": [{"type": "InternalIP", "address": "10.4.8.77"}], "conditions": [{"type": "Ready", "status": "True"}]}})
    lab.after_test.append(lambda: lab.kubectl("delete", "node", "bare"))
    lab.pool("lan", "10.4.8.77/32")
    lab.advertisement("ad")
    lab.service("web", lab.web)
    assert "delete node" not in wait_output(lab, r"\A.*is not announced.*kubectl get pods", "why", "web")
    lab.api.patch("/api/v1/nodes/bare/status", {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}})
    wait_output(lab, r"\A.*run `kubectl delete node bare`", "why", "web")
