# SPDX-License-Identifier: Apache-2.0
"""Runs every unit test for the other CPU architectures under QEMU, as `python3 -m test.run platforms` does."""

import time
from collections.abc import Iterator

from test import stages
from test.bench.row import Row
from test.platforms import platforms


def bench() -> Iterator[Row]:
    for platform in platforms.foreign():
        started = time.monotonic()
        results = list(stages.platform_unit_tests(platform, platforms.unit_tests()))
        failed = [r for r in results if r.outcome != stages.PASS]
        for r in failed:
            print(f"FAILED: {r.name}\n{r.message}", flush=True)
        yield Row(f"unit tests that fail on {platform.name}", len(failed), 0, "",
                  f"of {len(results)}, {len(platforms.NOT_UNDER_QEMU)} files or tests left out, {time.monotonic() - started:.0f} s")
