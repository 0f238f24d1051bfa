# SPDX-License-Identifier: Apache-2.0
"""A make command that runs while the user reads its output and acts on it."""

import os
import re
import signal
import threading
from pathlib import Path
from typing import Any

import yaml

from test.release.test_bare_deploy import descendants, start_make
from test.release.workstation import Workstation

LIMIT_S = 400


class Command:
    def __init__(self, user: Workstation, *args: str) -> None:
        print(f"$ make {' '.join(args)}")
        self.cluster, self.process, self.output = user.cluster, start_make(user, *args), ""
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self) -> None:
        for line in self.process.stdout:
            print(line, end="")
            self.output += line

    def wait_for(self, pattern: str) -> str:
        """Returns the output so far."""
        self.cluster.wait_for(f"make prints {pattern}",
                              lambda: re.search(pattern, self.output, re.M) or not self._reader.is_alive(), LIMIT_S)
        assert re.search(pattern, self.output, re.M), f"make has ended without printing {pattern}"
        return self.output

    def finish(self) -> int:
        status = self.process.wait(LIMIT_S)
        self._reader.join()
        return status

    def interrupt(self) -> int:
        """Presses Ctrl-C, unless the command has ended."""
        if self.process.poll() is None:
            make = next(pid for pid in descendants(self.process.pid) if Path(f"/proc/{pid}/comm").read_text() == "make\n")
            os.killpg(os.getpgid(make), signal.SIGINT)
        return self.finish()


def printed_values(output: str, heading: str) -> dict[str, Any]:
    """Returns the block of YAML below the line that has `heading`."""
    return yaml.safe_load(output[output.index(heading):].split("\n\n")[1])
