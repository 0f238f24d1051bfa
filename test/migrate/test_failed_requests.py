# SPDX-License-Identifier: Apache-2.0
"""Lets single requests fail. Bash ignores `set -e` in conditions and in `$(...)`, so a script can take a failure for an empty answer."""

import json
import shlex

from test.lab import bgp
from test.lab.lab import NAMESPACE
from test.migrate import stand_in
from test.migrate.site import REGISTRY, Site

ERROR = "etcd has no leader"
WRAPPERS = """request() {{
        [[ $* == *{text}* ]] && echo "${{*//$'\\n'/}}" >>{calls} && [ "$(wc -l <{calls})" = {number} ] && echo {error} >&2 && return 1
        command "$@"
}}
kubectl() {{ request kubectl "$@"; }}
helm() {{ request helm "$@"; }}
"""


def ignored_failures(site: Site, *args: str, containing: str = "", limit: int = 100) -> list[str]:
    """Runs make once for each request that contains the text, and fails that request. Returns those that did not end the run."""
    wrappers, calls, ignored = site.cluster.dir / "failing.sh", site.cluster.dir / "requests", []
    for number in range(1, limit + 1):
        calls.write_text("")
        calls.chmod(0o666)
        wrappers.write_text(WRAPPERS.format(text=shlex.quote(containing), calls=calls, number=number, error=ERROR))
        r = site.make(*args, f"BASH_ENV={wrappers}", check=False)
        requests = calls.read_text().splitlines()
        if len(requests) < number:
            assert requests, f"no request contains {containing}"
            break
        errors = [line for line in r.stderr.splitlines() if not line.startswith("make: ***")]
        is_reported = r.returncode != 0 and len(errors) == 1 and ERROR in errors[0]
        if not is_reported:
            ignored.append(requests[number - 1])
    return ignored


def test_no_check_passes_without_its_answer(site: Site) -> None:
    site.start("helm", "frr-k8s")
    site.cluster.kubectl("create", "secret", "generic", "-n", NAMESPACE, "password", "--type=kubernetes.io/basic-auth",
                         "--from-literal=password=right")
    bgp.patch(site.cluster, "BGPPeer", site.router.name, passwordSecret={"name": "password", "namespace": NAMESPACE})
    pods, names = site.pod_uids(), site.names()
    ignored = ignored_failures(site, "migrate", REGISTRY)
    site.cluster.apply(stand_in.frr_configuration("metallb-mine", "192.0.2.1"))
    ignored += ignored_failures(site, "deploy", "REGISTRY=127.0.0.1:1/unreachable")
    assert not ignored, "\n".join(ignored)
    assert (site.pod_uids(), site.names()) == (pods, names)


def test_a_setting_that_cannot_be_read_is_not_dropped(site: Site) -> None:
    site.start("manifests", "native")
    path, resources = "/spec/template/spec/containers/0", {"requests": {"memory": "33Mi"}}
    site.cluster.kubectl("patch", "-n", NAMESPACE, "deployment/controller", "--type=json", "-p", json.dumps([
        {"op": "add", "path": f"{path}/resources", "value": resources},
        {"op": "add", "path": f"{path}/args/-", "value": "--log-level=debug"}]))
    site.cluster.kubectl("rollout", "status", "-n", NAMESPACE, "deployment/controller")
    for text in (".resources}", '"controller"}}{{range .args}}', "imagePullSecrets[*]", "serviceAccountName"):
        assert not ignored_failures(site, "migrate", REGISTRY, "YES=1", containing=text, limit=1)
    site.make("migrate", REGISTRY, "YES=1")
    site.assert_migrated()
    (controller,) = site.cluster.program_pods("controller")[0]["spec"]["containers"]
    assert controller["resources"] == resources and "--log-level=debug" in controller["args"]


def test_the_wait_for_frr_k8s_is_not_skipped(site: Site) -> None:
    site.start("manifests", "frr-k8s")
    site.make("migrate", REGISTRY, "YES=1")
    assert not ignored_failures(site, "migrate-back", "YES=1", containing="daemonsets,deployments -o name", limit=1)
    assert not site.nodes_with_metallb()
