# SPDX-License-Identifier: Apache-2.0
"""The result of one test."""

from dataclasses import dataclass

PASS, FAIL, SKIP, LATE = "passed", "failed", "skipped", "late"
EARLIER = "earlier"  # did not run, because it has passed on this tree
type Env = tuple[tuple[str, str], ...]


@dataclass(frozen=True)
class Result:
    name: str
    outcome: str
    message: str = ""
    env: Env = ()  # the environment variables that the test ran with
