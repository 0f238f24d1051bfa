# SPDX-License-Identifier: Apache-2.0
"""Reads the API server's audit log, so that tests can count requests, as in "one write per Service"."""

import json
from collections import Counter
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

# Reads are logged only for the programs under test.
POLICY: dict[str, Any] = {
    "apiVersion": "audit.k8s.io/v1", "kind": "Policy", "omitStages": ["RequestReceived", "ResponseStarted"],
    "rules": [
        {"level": "Metadata", "userGroups": ["system:serviceaccounts"]},
        {"level": "None", "verbs": ["get", "list", "watch"]},
        {"level": "Metadata"},
    ],
}
READS = {"get", "list", "watch"}
LINE_MAX = 1 << 20
LOG_MAX_MB = 10_000  # The API server rotates the log at this size, which would invalidate every mark.
EVENT_START = b'{"kind":"Event","apiVersion":"audit.k8s.io/'


@dataclass(frozen=True)
class Entry:
    user: str  # for a service account, the name without the prefix
    verb: str
    resource: str  # includes the subresource, such as "/status"
    namespace: str
    name: str
    code: int
    source: str  # the client's address
    at: float  # time of the response, in seconds since 1970
    group: str = ""  # API group; "" for the core group and for non-resource requests

    @property
    def is_write(self) -> bool:
        return self.verb not in READS


def _entry(line: dict[str, Any]) -> Entry:
    ref = line.get("objectRef", {})
    resource = ref.get("resource", line.get("requestURI", ""))
    if ref.get("subresource"):
        resource += "/" + ref["subresource"]
    return Entry(line["user"]["username"].rsplit(":", 1)[-1], line["verb"], resource, ref.get("namespace", ""),
                 ref.get("name", ""), line.get("responseStatus", {}).get("code", 0), line.get("sourceIPs", [""])[0],
                 datetime.fromisoformat(line["stageTimestamp"].replace("Z", "+00:00")).timestamp(), ref.get("apiGroup", ""))


def _last_event(line: bytes) -> bytes:
    """An API server that is killed can leave part of an event, and its successor appends to that line."""
    return line[line.rindex(EVENT_START):]


class Audit:
    def __init__(self, path: Path) -> None:
        self._path = path

    def mark(self) -> int:
        """Returns the current log position, for the `since` argument of entries(). A partly written line counts as after the mark."""
        if not self._path.exists():
            return 0
        with self._path.open("rb") as f:
            end = f.seek(0, 2)
            offset = f.seek(max(0, end - LINE_MAX))
            return offset + f.read(end - offset).rfind(b"\n") + 1

    def entries(self, since: int = 0, **fields: Any) -> list[Entry]:
        """Returns the entries whose fields have these values. A value may be a predicate."""
        if not self._path.exists():
            return []
        with self._path.open("rb") as f:
            f.seek(since)
            raw = f.read()
        found = []
        for line in raw[:raw.rfind(b"\n") + 1].split(b"\n"):
            if line:
                e = _entry(json.loads(_last_event(line)))
                if all(want(getattr(e, k)) if callable(want) else getattr(e, k) == want for k, want in fields.items()):
                    found.append(e)
        return found

    def writes(self, since: int = 0, **fields: Any) -> list[Entry]:
        return [e for e in self.entries(since, **fields) if e.is_write]

    def counts(self, since: int = 0, **fields: Any) -> Counter[tuple[str, str, str, int]]:
        """Counts writes by (user, verb, resource, code)."""
        return Counter((e.user, e.verb, e.resource, e.code) for e in self.writes(since, **fields))
