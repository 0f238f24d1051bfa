# SPDX-License-Identifier: Apache-2.0
"""Static checks. Each check returns one line per finding. `make lint` prints the findings; `make test` counts each check as a test."""

from test.lint import awk, c23, c_rules, calls, decisions, kubectl, markdown, read_loops, structure, tools
from test.lint.files import ROOT

__all__ = ["CHECKS", "UNPINNED", "ROOT"]

CHECKS = [
    tools.check_format,
    markdown.check_wrapping,
    kubectl.check_resource_groups,
    read_loops.check_read_loops,
    c23.check_c23,
    c_rules.check_banned,
    c_rules.check_errors,
    c_rules.check_timers,
    c_rules.check_pure,
    c_rules.check_function_length,
    decisions.check_complexity,
    decisions.check_nested_conditionals,
    structure.check_includes,
    structure.check_folder_sizes,
    structure.check_file_headers,
    structure.check_type_names,
    structure.check_loop_macros,
    structure.check_unit_test_names,
    structure.check_parts,
    tools.check_shell,
    awk.check_awk,
    tools.check_python,
    tools.check_python_types,
    tools.check_gcc,
    calls.check_call_circles,
    tools.check_clang,
    tools.check_tidy,
]
# The findings of these checks depend on the machine's programs or headers, so they fail `make test` only with WERROR=1.
UNPINNED = {c_rules.check_function_length, tools.check_shell, awk.check_awk, tools.check_python_types, calls.check_call_circles,
            tools.check_tidy}
