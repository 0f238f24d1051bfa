# SPDX-License-Identifier: Apache-2.0
"""An independent implementation of the speakers' election rule, written from its specification, so that tests can assert which node must
announce an IP."""

import hashlib
from collections.abc import Iterable


def ranking(nodes: Iterable[str], ip: str, scores: dict[str, int] | None = None) -> list[str]:
    """Sorts the nodes by score, highest first. Ties go to the smallest SHA-256 of "node#ip", compared as bytes."""
    score = (scores or {}).get
    return sorted(nodes, key=lambda node: (-score(node, 0), hashlib.sha256(f"{node}#{ip}".encode()).digest()))


def winner(nodes: Iterable[str], ip: str, scores: dict[str, int] | None = None) -> str:
    return ranking(nodes, ip, scores)[0]
