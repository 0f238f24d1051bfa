# SPDX-License-Identifier: Apache-2.0
"""Runs the scripts with a kubectl that gives fixed answers. The real Helm renders the chart."""

import os
import signal
import subprocess
import time
from pathlib import Path

import pytest
import yaml

from test.chart.chart import KUBE_VERSION, VERSION
from test.lab import linux
from test.lab.doc_commands import section
from test.lab.lab import tool
from test.lab.sandbox import ROOT
from test.migrate.stand_in import REJECTION
from test.release.workstation import only_error

# The cluster has one node, and a Helm release of MetalLB. $ANSWERS has the cases of a test, which come first.
KUBECTL = f"""case "$*" in
$ANSWERS
*current-context) echo lab ;;
*"get daemonsets,deployments"*) echo metallb-system speaker metallb-speaker metallb speaker:v0.14.5 Always program=metallb METALLB_X ;;
*"get pods"*) echo node1 speaker-a 1 Pending no program=metallb ;;
*"get daemonset/"*) echo program=metallb ;;
*managedFields*) echo meta.helm.sh/release-name ;;
*numberMisscheduled*) echo 0 ;;
*nodeInfo.architecture*) echo amd64 ;;
*'"Ready"'*) echo node1 True ;;
*"--raw /version") echo '"gitVersion": "v{KUBE_VERSION}"' ;;
*"-f -") cat >/dev/null ;;
esac
"""
HELM = """case "$*" in
*" template "*) exec "$REAL_HELM" "${@:3}" ;;
*" history "*) printf '%s\\n' '  chart: metallb-0.14.5' '  revision: 1' '  status: deployed' ;;
*" get values "*) echo "$RELEASE_VALUES" ;;
esac
"""
CTRL_C = "kill -INT 0"
QUESTION = "to continue without the question"
FLAGS = {"extraArgs": ["--no-such-flag", "--another"]}
LIBRARIES = """set -euo pipefail
COMMAND="make migrate"
. packaging/lib/cluster.sh
for file in packaging/migration/*.sh; do . "$file"; done
is_yes() { false; }
begin_work
context=lab daemonset=metallb-speaker
"""


def run(directory: Path, *command: str, answers: str = "", **env: str) -> subprocess.CompletedProcess[str]:
    """The command has its own process group, so that Ctrl-C reaches nothing else."""
    for name, text in {"kubectl": KUBECTL.replace("$ANSWERS", answers), "helm": HELM, "docker": ""}.items():
        (directory / name).write_text(f"#!/bin/bash\n{text}")
        (directory / name).chmod(0o755)
    env |= {"PATH": f"{directory}:{os.environ['PATH']}", "HOME": str(directory), "BACKUP": str(directory), "KUBECONFIG": "/dev/null",
            "VERSION": VERSION, "REGISTRY": "127.0.0.1:1/me"}
    return subprocess.run(["env", "--default-signal=INT", *command], cwd=ROOT, env=env, stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, start_new_session=True, timeout=120)


# ---- extraArgs ----

def stop_of_migration(directory: Path, values: dict, helm_args: str = "", helm: str = "helm", answers: str = "") -> str:
    """Returns the error of a run that ends at the question, or before it."""
    return only_error(run(directory, "packaging/migrate", "forward", answers=answers, REAL_HELM=tool(helm), HELM_ARGS=helm_args,
                          RELEASE_VALUES=yaml.safe_dump(values)))


@pytest.mark.parametrize("helm", ["helm", "helm4"])
@pytest.mark.parametrize("components,way_out", [
    (["speaker"], "--set speaker.extraArgs=null"), (["controller"], "--set controller.extraArgs=null"),
    (["controller", "speaker"], "--set controller.extraArgs=null,speaker.extraArgs=null")])
def test_flags_in_the_release_stop_the_migration(tmp_path: Path, components: list[str], way_out: str, helm: str) -> None:
    values = dict.fromkeys(components, FLAGS)
    error = stop_of_migration(tmp_path, values, helm=helm)
    assert "nothing was changed, because" in error and f"HELM_ARGS='{way_out}'" in error
    assert QUESTION in stop_of_migration(tmp_path, values, way_out, helm)


@pytest.mark.parametrize("helm_args", ["--set controller.extraArgs=null", "--set speaker.extraArgs[0]=--failback-delay=5"])
def test_flags_that_helm_args_leaves_stop_the_migration(tmp_path: Path, helm_args: str) -> None:
    assert "HELM_ARGS='--set speaker.extraArgs=null'" in stop_of_migration(tmp_path, {"speaker": FLAGS}, helm_args)


@pytest.mark.parametrize("in_release", [{}, {"extraArgs": []}, FLAGS])
@pytest.mark.parametrize("helm_args", ["--set speaker.extraArgs={--failback-delay=5}", "-f FILE"])
def test_flags_in_helm_args_are_allowed(tmp_path: Path, in_release: dict, helm_args: str) -> None:
    file = tmp_path / "mine.yaml"
    file.write_text("speaker: {extraArgs: [--failback-delay=5]}")
    assert QUESTION in stop_of_migration(tmp_path, {"speaker": in_release}, helm_args.replace("FILE", str(file)))


@pytest.mark.parametrize("flags", [[], None])
def test_a_key_without_flags_is_allowed(tmp_path: Path, flags: list | None) -> None:
    assert QUESTION in stop_of_migration(tmp_path, {"speaker": {"extraArgs": flags}})


def test_a_continued_migration_keeps_its_flags(tmp_path: Path) -> None:
    assert QUESTION in stop_of_migration(tmp_path, {"speaker": FLAGS}, answers='*"get daemonset/"*) echo program=new,flag ;;')


def test_the_steps_without_that_check_name_the_flags(tmp_path: Path) -> None:
    commit = run(tmp_path, "bash", "-c", LIBRARIES + """chart_of() { echo metallb; }; recall() { :; }
        installer=Flux mode=native repository=r tag=t pull_policy=Never; describe_commit""")
    assert commit.returncode == 0 and "extraArgs" in commit.stdout
    assert "extraArgs" in section("migrate-by-hand.md", "Migrating by hand")
    for heading in ("With GitOps and layer 2", "In a parent chart"):
        assert "(migrate-by-hand.md)" in section("migrate.md", heading) and "extraArgs" in section("migrate.md", heading)


# ---- a speaker that exits ----

@pytest.mark.parametrize("state,cause", [("CrashLoopBackOff", "flag provided but not defined: -x"),
                                         ("Exited", "flag provided but not defined: -x"), ("ImagePullBackOff", "the kubelet's message")])
def test_the_error_quotes_why_a_speaker_does_not_run(tmp_path: Path, state: str, cause: str) -> None:
    answers = f"""*"get pods"*) echo node1 speaker-a 1 {state} no program=new,flag ;;
        *" logs "*) printf '%s\\n' 'flag provided but not defined: -x' 'Usage of speaker:' ;;
        *waiting.message*) echo "the kubelet's message" ;;"""
    r = run(tmp_path, "bash", "-c", LIBRARIES + 'wait_for_node node1 metallb-c 0 || echo "$problem"', answers=answers)
    assert r.stdout == f"its speaker speaker-a is not ready: {state} ({cause}; its log is in {tmp_path}/node1-metallb-c.log)\n"
    assert not r.stderr


def test_the_error_quotes_why_metallb_rejects_the_configuration(tmp_path: Path) -> None:
    """MetalLB then logs a few lines for each Service."""
    later = '{"controller":"ServiceReconciler","error":"unrelated","level":"error"}\n'
    (tmp_path / "speaker.log").write_text(f"{REJECTION}\n{later * 2000}")
    answers = """*"get pods"*) echo node1 speaker-a 1 running yes program=metallb ;;
        *" logs "*--tail=[0-9]*) tail -n "$(sed 's/.*--tail=//' <<<"$*")" ~/speaker.log ;;
        *" logs "*) cat ~/speaker.log ;;
        */proxy/metrics) echo metallb_k8s_client_config_stale_bool 1 ;;"""
    r = run(tmp_path, "bash", "-c", LIBRARIES + 'wait_for_node node1 MetalLB 0 || echo "$problem"', answers=answers)
    assert r.stdout == f"MetalLB rejects the configuration (bfd profiles section set; its log is in {tmp_path}/node1-MetalLB.log)\n"
    assert not r.stderr


# ---- a check that gives no answer ----

@pytest.mark.parametrize("controller,plugin,causes", [
    ("echo 'error: container not found' >&2; echo 'Try again.' >&2", "echo 'cannot read the kubeconfig' >&2",
     " (controller: error: container not found Try again.; plugin: cannot read the kubeconfig)"),
    ("echo 'ok nodes'; echo 'command terminated with exit code 1' >&2", "echo 'no such flag' >&2", " (plugin: no such flag)"),
    ("true", "true", "")], ids=["both fail", "older controller", "no error output"])
def test_the_refusal_quotes_why_the_check_gave_no_answer(tmp_path: Path, controller: str, plugin: str, causes: str) -> None:
    (tmp_path / "kubectl-metallb").write_text(f"#!/bin/sh\n{plugin}; exit 1")
    (tmp_path / "kubectl-metallb").chmod(0o755)
    script = LIBRARIES + "deployment=controller metallb_mode=native is_before_0_16_2='' is_resumed=''; check_findings"
    r = run(tmp_path, "bash", "-c", script, answers=f'*asPathPrepend*) echo 3 ;; *" exec "*) {controller}; exit 1 ;;')
    assert f"too old to say{causes}. Install the plugin" in only_error(r)


# ---- traps ----

@pytest.mark.parametrize("event,status", [(CTRL_C, 130), ("exit 1", 1)])
def test_an_end_in_a_redirected_function_says_that_the_migration_is_unfinished(tmp_path: Path, event: str, status: int) -> None:
    answers = f"""*"get pods"*) echo node1 speaker-a 1 Pending no program=new,flag ;;
        *managedFields*) echo argocd-controller ;;
        *updateStrategy.type*) echo OnDelete ;;
        *"get daemonset "*"-o yaml") {event} ;;"""
    r = run(tmp_path, "packaging/migrate", "back", answers=answers, YES="1")
    assert r.returncode == status and "The migration is unfinished" in r.stdout, r.stderr


def test_ctrl_c_in_a_redirected_function_warns_of_privileged_pods(tmp_path: Path) -> None:
    """`make deploy` and `make cluster-images` have this trap."""
    r = run(tmp_path, "bash", "-c", LIBRARIES + 'has_loaders=yes; kube wait >"$log" 2>&1',
            answers=f'*" wait") {CTRL_C} ;; *"delete pods"*) exit 1 ;;')
    assert r.returncode == 130 and "privileged Pods may be left" in r.stderr


def ends(pid: int) -> bool:
    """Returns whether a process has ended, or is about to. Otherwise kills it."""
    started, deadline = linux.start_time(pid), time.monotonic() + 30
    while started is not None and linux.start_time(pid) == started:
        if time.monotonic() > deadline:
            os.kill(pid, signal.SIGKILL)
            return False
        time.sleep(0.05)
    return True


def test_a_port_forward_ends_although_kubectl_is_a_wrapper(tmp_path: Path) -> None:
    """This kubectl is a script that waits for a child. A child that stays would keep a pipe such as `make migrate | tee` open."""
    answers = "*port-forward*) sh -c 'echo $$ >~/child; echo \"Forwarding from 127.0.0.1:1 -> 9120\"; exec sleep 600'; exit ;;"
    script = LIBRARIES + "pod=speaker-a port=9120 scheme=https; speaker_account() { :; }; fetch_metrics"
    r = run(tmp_path, "bash", "-c", f"exec >/dev/null 2>~/errors\n{script}", answers=answers)  # so that no child can block run()
    assert ends(int((tmp_path / "child").read_text())), "the child was left running"
    assert (r.returncode, (tmp_path / "errors").read_text()) == (0, "")
