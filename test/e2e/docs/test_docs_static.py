# SPDX-License-Identifier: Apache-2.0
"""Checks the manual without a cluster: links resolve, the flag reference is current, and the references agree with the code."""

import re
import runpy
from pathlib import Path

import pytest
import yaml

from test.lab.sandbox import ROOT
from test.lint import kubectl, markdown, read_loops

pytestmark = pytest.mark.gate

PAGES = sorted(p for pattern in ("*.md", "docs/**/*.md", "charts/*/*.md") for p in ROOT.glob(pattern))
FENCE = re.compile(r"^```.*?^```$", re.M | re.S)
API = (ROOT / "docs/api.md").read_text()
C_TOKEN = re.compile(r"""("(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\])')|/\*.*?\*/""", re.S)
SETS_REASONS = re.compile(r'events_record\(|add_event\(|condition_reason\(const|[.>]reason = "[A-Z]|#define \w*REASON\w* +"')
# Calls whose string arguments are log fields, JSON keys or comparisons.
OTHER_CALLS = re.compile(r'\b(?:plan_add_log|F_STR|F_UINT|json_\w+|strcmp|strstr)\((?:"(?:\\.|[^"\\])*"|[^()"]|\([^()]*\))*')
NOT_REASONS = {"True", "False", "Unknown", "Service", "Pod", "Node", "IPAddressPool", "L2Advertisement", "BGPPeer", "BGPAdvertisement",
               "BFDProfile", "Community", "MetalLB", "allocateIPs"}


def anchors(path: Path) -> set[str]:
    """Returns the anchors that GitHub generates from the headings."""
    headings = re.findall(r"^#+ (.*)$", FENCE.sub("", path.read_text()), re.M)
    return {re.sub(r"[^\w -]", "", h.lower()).replace(" ", "-") for h in headings}


def test_links_resolve() -> None:
    broken = []
    for path in PAGES:
        for link in re.findall(r"\]\(([^):]+)\)", FENCE.sub("", path.read_text())):
            name, _, anchor = link.partition("#")
            target = path.parent / name if name else path
            if not target.exists() or anchor and anchor not in anchors(target):
                broken.append(f"{path.relative_to(ROOT)}: {link}")
    assert not broken, "\n".join(broken)


def test_readme_lists_every_page() -> None:
    linked = set(re.findall(r"\]\((docs/[\w/-]+\.md)", (ROOT / "README.md").read_text()))
    assert {ROOT / name for name in linked} == set(ROOT.glob("docs/**/*.md"))


def test_site_navigation_lists_every_page() -> None:
    listed = re.findall(r"[\w/-]+\.md$", (ROOT / "packaging/site/mkdocs.yml").read_text(), re.M)
    assert sorted(ROOT / name for name in listed) == PAGES


def test_wrapping_changes_only_prose() -> None:
    full = "x" * (markdown.WIDTH - 5)
    for text in (f"| {full} | cell |", f"# {full} heading", f"```sh\n\n{full} argument\n```", f"[a b]({full})", "- a\n- b\n\n1. c\n2. d"):
        assert markdown.wrap(text) == text and not markdown.long_lines(text)
    assert markdown.long_lines(f"{full} and more")
    assert markdown.wrap(f"- {full} `a b`\n  c") == f"- {full}\n  `a b` c"
    assert markdown.wrap(f"{full} 2^53 - 1") == f"{full}\n2^53 - 1"


@pytest.mark.parametrize("text,names", [
    ("kubectl get ipaddresspools,communities -n metallb-system -o wide", []),
    ("kubectl get ipaddresspools,bgppeers -A", ["bgppeers"]),
    ("Read the cause with `kubectl describe BGPPeer/router`.", ["BGPPeer"]),
    ("kubectl get bgppeers.metallb.io,communities.v1beta1.metallb.io -o yaml", []),
    ("kubectl get -o yaml svc,ipaddresspools,communities.metallb.io,bfdprofiles", ["ipaddresspools", "bfdprofiles"]),
    ("kubectl get communities --output=json", ["communities"]),
    ("kubectl get communities > saved", ["communities"]),
    *((f"kubectl -n a {verb} ipaddresspool a", ["ipaddresspool"]) for verb in ("annotate", "delete", "edit", "label", "patch")),
    ("kubectl apply -f ipaddresspool.yaml -f bgppeer-a -l community=a", []),
    ("""kubectl patch bgppeers.metallb.io a -p '{"spec": {"bfdProfile": "a"}}'""", []),
    ("`kubectl delete pod a` keeps the bgppeers", []),
    ("kubectl delete pod a && kubectl get communities | grep -o bgppeer", []),
    ("kubectl metallb plan -f bgppeers -o json", []),
    ('found=$(kube get "configurationstates")', ["configurationstates"]),
    ("kubectl delete \\\n        l2advertisements --all", ["l2advertisements"]),
    ('"kubectl get -o yaml svc," \\\n        "communities,"\n        "bgppeers"', ["communities", "bgppeers"]),
    ("kubectl get -n {{ $ns | quote }} pods,{{ if $bgp }}bgppeers{{ end }}", ["bgppeers"])])
def test_lint_finds_resources_without_their_group(text: str, names: list[str]) -> None:
    assert list(kubectl.findings(f"first line\n{text}\nbgppeers")) == [(2, name) for name in names]


@pytest.mark.parametrize("text,lines", [
    ("while read -r a b; do\n  echo\ndone < file", [1]),
    ('while IFS= read -r a\ndo\n  echo\ndone <"$file"', [1]),
    ("while read -r a; do echo; done < file", [1]),
    ('while read -r a b || [ -n "$a" ]; do\n  echo\ndone < file', []),
    ("while read -r a; do\n  for b in $a; do\n    echo\n  done\ndone < file", [1]),
    ("while read -r a; do\n  while read -r b; do\n    echo\n  done < file\ndone < <(ls)", [2]),
    ('while read -r a; do echo; done <"$work/nodes"\nwhile read -r a; do echo; done <<<"$list"', []),
    ("ls | while read -r a; do\n  echo\ndone", [])])
def test_lint_finds_loops_that_skip_a_last_line(text: str, lines: list[int]) -> None:
    assert list(read_loops.findings(text)) == lines


def protocol_section(heading: str) -> str:
    return (ROOT / "docs/development/failover-protocol.md").read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]


def test_failover_protocol_has_the_transition_table() -> None:
    table = re.findall(r' \[FAILOVER_(\w+)\] = \{ "(\w+)",([^}]*)\}', (ROOT / "speaker/layer2/failover/transition.c").read_text())
    transitions = {(state, target) for state, _, targets in table for target in re.findall(r"TO\((\w+)\)", targets)}
    text = protocol_section("States")
    assert transitions and set(re.findall(r"(\w+) --> (\w+)", text)) == transitions
    assert dict(re.findall(r"^- (\w+) \(`(\w+)`\)", text, re.M)) == {state: logged for state, logged, _ in table}


def test_failover_pages_list_every_cause(sources: list[str]) -> None:
    def names(length: str) -> set[str]:
        (array,) = re.findall(rf"names\[{length}\] = \{{([^}}]*)\}}", "".join(sources))
        return set(re.findall(r'"(\w+)"', array)) - {"none"}
    moves = names("FAILOVER_N_MOVES")
    assert set(re.findall(r"`(\w+)`", protocol_section("Causes"))) == moves | names("FAILOVER_N_CAUSES")
    assert set(re.findall(r"\| `(\w+)` \|$", (ROOT / "docs/failover.md").read_text(), re.M)) == moves


def test_flag_reference_is_current() -> None:
    generated = runpy.run_path(str(ROOT / "docs/generate-flags"))["generate"](ROOT / "build")
    assert "| `--failover-time-ms` | int | `800` |" in generated
    assert generated == (ROOT / "docs/flags.md").read_text(), "run `make docs`"


@pytest.fixture(scope="module")
def sources() -> list[str]:
    """Returns the code of the controller and the speaker, without comments."""
    paths = [*(ROOT / top).rglob("*.[ch]") for top in ("common", "controller", "speaker")]
    return [C_TOKEN.sub(lambda m: m[1] or "", p.read_text()) for p in paths]


def documented(section: str, column: str) -> set[str]:
    """Returns the code spans in one column of the tables in a section of docs/api.md."""
    text = API.split(f"\n## {section}\n")[1].split("\n## ")[0]
    found: set[str] = set()
    for table in re.findall(r"(?:^\|.*\n)+", text, re.M):
        header, _, *rows = ([cell.strip() for cell in line.split("|")] for line in table.splitlines())
        if column in header:
            found.update(name for row in rows for name in re.findall(r"`([^`]+)`", row[header.index(column)]))
    return found


def test_api_reference_lists_every_reason(sources: list[str]) -> None:
    """In a file that records events or sets conditions, every string that is one camel-case word counts as a reason."""
    in_code = {word for code in sources if SETS_REASONS.search(code)
               for word in re.findall(r'"(\w*[A-Z]\w*[a-zA-Z])"', OTHER_CALLS.sub("", code)) if not word.isupper()}
    assert documented("Conditions", "Reason") | documented("Events", "Reason") == in_code - NOT_REASONS


def test_api_reference_lists_every_annotation_label_and_condition(sources: list[str]) -> None:
    code = "".join(sources)
    names = re.findall(r'"metallb\.io/([\w-]+)', code) + re.findall(r'#define \w+_(?:SUFFIX|ANNOTATION) +"([\w-]+)"', code)
    names += re.findall(r"^ +metallb\.io/([\w-]+):", (ROOT / "charts/metallb/charts/crds/templates/_schema.tpl").read_text(), re.M)
    assert set(re.findall(r"`metallb\.io/([\w-]+)`", API)) == set(names) | {"v1beta1"}


@pytest.mark.parametrize("kind", ["IPAddressPool", "L2Advertisement"])
def test_api_reference_lists_every_field(kind: str) -> None:
    (text,) = (t for t in (ROOT / "manifests/metallb.yaml").read_text().split("\n---\n") if f"\n    kind: {kind}\n" in t)
    schema = yaml.safe_load(text)["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]
    for part in ("spec", "status"):
        fields = {f"{name}.{child}".rstrip(".") for name, field in schema[part]["properties"].items()
                  for child in field.get("properties", [""])}
        assert documented(kind, f"Field of `{part}`") == fields - {"conditions"}
