# SPDX-License-Identifier: Apache-2.0
"""Measures the size of the images, and the memory of their statically linked binaries with 1,000 Services after unused memory has been
returned to the kernel."""

import time
from collections.abc import Iterator

from test.bench import image_binaries
from test.bench.arp import make_services
from test.bench.row import MEMORY_TRIM_S, Row
from test.bench.services import announced
from test.lab.lab import Lab

N = 1000
GOALS = {"controller": 10, "speaker": 8}  # resident MiB


def bench() -> Iterator[Row]:
    for name, image in image_binaries.images().items():
        yield Row(f"image of the {name}", sum(f.size for f in image.files.values()) / 2**20, 12, " MiB")
    with image_binaries.programs() as build, Lab(build=build) as lab:
        lab.start_programs()
        lab.advertisement("ad")
        lab.pool("pool", "10.99.0.0/16")
        make_services(lab, N)
        lab.wait_for("every Service is announced", lambda: announced(lab) >= N, 180, pause=1)
        time.sleep(MEMORY_TRIM_S)
        memory = {"controller": lab.controller.memory_kib() if lab.controller else 0,
                  "speaker": max(p.memory_kib() for p in lab.speakers.values())}
    for name, goal in GOALS.items():
        yield Row(f"memory of the image's {name} with 1,000 Services", memory[name] / 1024, goal, " MiB")
