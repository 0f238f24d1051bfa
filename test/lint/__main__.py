# SPDX-License-Identifier: Apache-2.0
"""`make lint`: prints every finding, and exits with 1 if there is any."""

import sys

from test.lint import CHECKS


def main() -> int:
    failed = 0
    for check in CHECKS:
        bad = check()
        failed += bool(bad)
        for line in bad:
            print(f"{check.__name__.removeprefix('check_')}: {line}")
    print("lint: clean" if not failed else f"lint: {failed} of {len(CHECKS)} checks failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
