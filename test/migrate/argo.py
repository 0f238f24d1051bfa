# SPDX-License-Identifier: Apache-2.0
"""The real Argo CD, as plain processes beside the API server, with a Git server. The Application "root" applies those in apps/."""

import os
import tempfile
from pathlib import Path
from typing import Any

from test.lab.lab import Lab, tool, tools_dir
from test.lab.process import NotYet, Process
from test.migrate.sources import editing, git

URL = "git://127.0.0.1/repository"
REDIS = "--redis=127.0.0.1:6379"
APPLICATIONS = "/apis/argoproj.io/v1alpha1/namespaces/argocd/applications"
APPLICATION_SETS = "/apis/argoproj.io/v1alpha1/namespaces/argocd/applicationsets"
REFRESH_SET = "argocd.argoproj.io/application-set-refresh"
REFRESH = "argocd.argoproj.io/refresh"


def crd(kind: str, **more: Any) -> dict[str, Any]:
    plural, schema = f"{kind.lower()}s", {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": f"{plural}.argoproj.io"},
            "spec": {"group": "argoproj.io", "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
                     "versions": [{"name": "v1alpha1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}, **more}]}}


def resource(version: str, kind: str, name: str, **fields: Any) -> dict[str, Any]:
    metadata = {"name": name, "namespace": "argocd", "labels": {"app.kubernetes.io/part-of": "argocd"}}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def application(name: str, namespace: str, *paths: str) -> dict[str, Any]:
    """Users of MetalLB 0.14 ignore the caBundle, because its chart has a placeholder there."""
    return resource("argoproj.io/v1alpha1", "Application", name, spec={
        "project": "default", "sources": [{"repoURL": URL, "path": path, "targetRevision": "main"} for path in paths],
        "destination": {"server": "https://kubernetes.default.svc", "namespace": namespace},
        "ignoreDifferences": [{"group": "apiextensions.k8s.io", "kind": "CustomResourceDefinition",
                               "jsonPointers": ["/spec/conversion/webhook/clientConfig/caBundle"]}],
        "syncPolicy": {"automated": {"prune": True, "selfHeal": True}}})


class ArgoCD:
    def __init__(self, cluster: Lab) -> None:
        self.cluster, self.home = cluster, Path(tempfile.mkdtemp(dir=cluster.dir))
        self.repository = self.home / "repository"
        self.processes: list[Process] = []
        self.repository.mkdir()
        self.git("init", "--initial-branch=main")

    def _start(self, name: str, argv: list[str], ready: str) -> None:
        env = {"ARGOCD_BINARY_NAME": name, "ARGOCD_FAKE_IN_CLUSTER": "true", "ARGOCD_GPG_ENABLED": "false",
               "KUBECONFIG": str(self.cluster.kubeconfig), "PATH": f"{tools_dir()}:{os.environ['PATH']}",
               **dict.fromkeys(("ARGOCD_PLUGINSOCKFILEPATH", "HOME", "TMPDIR"), str(self.home))}
        process = Process(self.cluster.sandbox, name, argv, netns=self.cluster.cp.name, env=env)
        process.start()
        self.processes.append(process)
        self.cluster.wait_for(f"{name} is ready", lambda: ready in process.log() or NotYet(process.tail()), 60)

    def start(self) -> None:
        self.cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "argocd"}})
        self.cluster.apply([crd("Application"), crd("AppProject"), crd("ApplicationSet", subresources={"status": {}})])
        self.cluster.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
        self.cluster.apply([resource("v1", "ConfigMap", "argocd-cm"),
                            resource("v1", "Secret", "argocd-secret", stringData={"server.secretkey": "test"}),
                            resource("argoproj.io/v1alpha1", "AppProject", "default", spec={
                                "sourceRepos": ["*"], "destinations": [{"server": "*", "namespace": "*"}],
                                "clusterResourceWhitelist": [{"group": "*", "kind": "*"}]}), application("root", "argocd", "apps")])
        (self.home / "redis-server").symlink_to(tool("redis-check-rdb"))
        self._start("redis", [str(self.home / "redis-server"), "--bind", "127.0.0.1", "--save", ""], "Ready to accept")
        self._start("git", [f"{self.git('--exec-path')}/git-daemon", "--verbose", "--reuseaddr", "--export-all", "--listen=127.0.0.1",
                            f"--base-path={self.home}"], "Ready")
        self._start("argocd-repo-server", [tool("argocd"), "--address=127.0.0.1", "--metrics-address=127.0.0.1", REDIS], "listening")
        self._start("argocd-application-controller", [tool("argocd"), "-n", "argocd", REDIS, "--repo-server=127.0.0.1:8081"], "starting")

    def stop(self) -> None:
        for process in reversed(self.processes):
            process.kill()
        self.cluster.api.delete(APPLICATION_SETS)
        self.cluster.api.delete(APPLICATIONS)

    def git(self, *args: str) -> str:
        return git(self.repository, *args)

    def add(self, name: str, namespace: str, *paths: str) -> Path:
        path = self.repository / f"apps/{name}.yaml"
        with editing(path) as document:
            document.update(application(name, namespace, *paths))
        return path

    def add_set(self) -> None:
        """Adds an ApplicationSet that installs each directory of system/ into the namespace of that name."""
        spec = application("", "{{path.basename}}", "{{path}}")["spec"]
        spec["sources"][0]["helm"] = {"releaseName": "metallb"}
        with editing(self.repository / "apps/system.yaml") as document:
            document.update(resource("argoproj.io/v1alpha1", "ApplicationSet", "system", spec={
                "generators": [{"git": {"repoURL": URL, "revision": "main", "directories": [{"path": "system/*"}]}}],
                "syncPolicy": {"preserveResourcesOnDeletion": True},  # a finalizer would outlive the controller
                "template": {"metadata": {"name": "{{path.basename}}"}, "spec": spec}}))
        self._start("argocd-applicationset-controller", [
            tool("argocd"), "-n", "argocd", "--argocd-repo-server=127.0.0.1:8081", "--metrics-addr=127.0.0.1:8090",
            "--probe-addr=127.0.0.1:8091", "--webhook-addr=127.0.0.1:8092"], "Starting workers")

    def applications(self) -> list[str]:
        return sorted({o["metadata"]["name"] for o in self.cluster.api.items(APPLICATIONS)} - {"root"})

    def commit(self) -> str:
        """Commits all changes, and waits until Argo CD has applied them. The annotation stands in for a Git webhook."""
        self.git("add", "-A")
        self.git("commit", "-m", "change")
        head = self.git("rev-parse", "HEAD")
        self._sync("root", head)
        if self.cluster.api.items(APPLICATION_SETS):
            path = f"{APPLICATION_SETS}/system"
            self.cluster.api.patch(path, {"metadata": {"annotations": {REFRESH_SET: "true"}}})
            self.cluster.wait_for("the ApplicationSet has read Git",
                                  lambda: REFRESH_SET not in self.cluster.api.get(path)["metadata"].get("annotations", {}), 60, 0.5)
        for name in self.applications():
            self._sync(name, head)
        return head

    def _sync(self, name: str, head: str) -> None:
        self.cluster.api.patch(f"{APPLICATIONS}/{name}", {"metadata": {"annotations": {REFRESH: "normal"}}})
        self.cluster.wait_for(f"Application {name} is synced", lambda: self._is_synced(name, head), 180, 0.5)

    def revert_to(self, commit: str) -> None:
        self.git("revert", "--no-commit", f"{commit}..")
        self.commit()

    def _is_synced(self, name: str, head: str) -> bool | NotYet:
        """What make migrate keeps from being pruned stays OutOfSync."""
        found = self.cluster.api.get(f"{APPLICATIONS}/{name}")
        status = found.get("status", {})
        sync = status.get("sync", {})
        behind = [r for r in status.get("resources", []) if r.get("status", "Synced") != "Synced" and not r.get("requiresPruning")]
        wanted = found["spec"].get("source", {}).get("targetRevision", head)  # an Application with one source names a commit
        revisions = set(sync.get("revisions", [sync.get("revision")]))
        is_current = revisions == {wanted} and REFRESH not in found["metadata"].get("annotations", {})
        is_done = is_current and sync["status"] != "Unknown" and not behind and "operation" not in found
        return is_done or NotYet((behind, status.get("conditions"), status.get("operationState", {}).get("message")))
