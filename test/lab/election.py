# SPDX-License-Identifier: Apache-2.0
"""An independent implementation of the speakers' election rule, written from its specification, so that tests can assert which node must
announce an IP."""
from __future__ import annotations

import hashlib
from collections.abc import Iterable


def winner(nodes: Iterable[str], ip: str, scores: dict[str, int] | None = None) -> str:
    """Returns the node with the highest score. Ties go to the smallest SHA-256 of "node#ip", compared as bytes."""
    score = (scores or {}).get
    return min(nodes, key=lambda node: (-score(node, 0), hashlib.sha256(f"{node}#{ip}".encode()).digest()))
