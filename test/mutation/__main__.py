# SPDX-License-Identifier: Apache-2.0
"""The command line. Without options, it does for one subject what `make test-all PART=mutation` does."""

import argparse
import math
import re
import subprocess
import sys

from test.mutation import cases, hunt
from test.mutation.subjects import SUBJECTS


def main() -> int:
    ap = argparse.ArgumentParser(prog="python3 -m test.mutation", description="Forces each condition of a subject to true and to "
                                 "false, and reports the mutants that no test catches. Those that it skips keep their last result.")
    ap.add_argument("subject", choices=SUBJECTS)
    ap.add_argument("--survivors", action="store_true", help="run only the mutants that no earlier run has caught")
    ap.add_argument("--mutants", default="", metavar="REGEX", help="run only the mutants whose name matches")
    ap.add_argument("--programs", default="", metavar="REGEX", help="use only the test programs whose name matches")
    ap.add_argument("--budget", type=float, default=math.inf, metavar="SECONDS", help="give up on a mutant after this much CPU time")
    ap.add_argument("--jobs", type=int, default=2, metavar="N", help="the number of processes (default: 2)")
    args = ap.parse_args()
    subject = SUBJECTS[args.subject]
    mutants = cases.instrument(subject)
    programs = [name for name in subject.programs if re.search(args.programs, name)]
    if not programs:
        ap.error(f"--programs matches none of: {' '.join(subject.programs)}")
    if subprocess.run(["make", "-s", f"-j{args.jobs}", *cases.make_arguments(subject, programs)], cwd=cases.ROOT).returncode != 0:
        return 1
    skipped = hunt.read_last_run(subject) if args.survivors else {}
    tests = [*cases.cases_of(subject, name) for name in programs]
    hunt.hunt(subject, [m for m in mutants if m.name not in skipped and re.search(args.mutants, m.name)], tests, args.jobs, args.budget)
    findings = hunt.findings(subject, mutants, tests)
    for requirement, lines in findings.items():
        print(f"{'FAILED' if lines else 'ok'}: {requirement}", *lines, sep="\n  ")
    return 1 if any(findings.values()) else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except cases.SetupError as e:
        sys.exit(str(e))
