# SPDX-License-Identifier: Apache-2.0
"""`make lint`: prints every finding, and exits with 1 if there is any. Arguments select checks by name."""

import sys

from test.lint import CHECKS


def main() -> int:
    by_name = {check.__name__.removeprefix("check_"): check for check in CHECKS}
    names, failed = sys.argv[1:] or list(by_name), 0
    if unknown := [name for name in names if name not in by_name]:
        print(f"lint: there is no check {unknown[0]}. Choose any of: {' '.join(by_name)}", file=sys.stderr)
        return 2
    for name in names:
        bad = by_name[name]()
        failed += bool(bad)
        for line in bad:
            print(f"{name}: {line}")
    print("lint: clean" if not failed else f"lint: {failed} of {len(names)} checks failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
