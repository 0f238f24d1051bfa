# SPDX-License-Identifier: Apache-2.0
"""`make format`: formats the C files with the clang-format that lint uses, and wraps the Markdown pages."""

import sys

from test.lint import markdown
from test.lint.tools import clang_format

if __name__ == "__main__":
    markdown.rewrap(markdown.pages())
    sys.exit("\n".join(clang_format("-i")) or 0)
