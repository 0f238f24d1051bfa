# SPDX-License-Identifier: Apache-2.0
# Prints the plugin's man page: awk -v version=1.2.3 -f packaging/man-page.awk docs/flags.md
# That file has the plugin's help, and a test keeps it current. The plugin itself is not run, because it may be cross-compiled.

function escape(text) {
        gsub(/\\/, "\\e", text)
        gsub(/-/, "\\-", text)
        gsub(/`/, "\"", text)
        return "\\&" text
}

# The last column is the description. The columns before it are the command or flag, and its argument.
function print_entry(line,    columns, n) {
        n = split(line, columns, /  +/)
        printf ".TP\n\\fB%s\\fR%s\n%s.\n", escape(columns[1]), (n > 2 ? " " escape(columns[2]) : ""), escape(columns[n])
}

BEGIN {
        print ".TH KUBECTL\\-METALLB 1 \"\" \"metallb-c " version "\" \"User Commands\"\n.nh\n.ad l"
        print ".SH NAME\nkubectl-metallb \\- diagnose the LoadBalancer Services of metallb-c"
        print ".SH SYNOPSIS\n.B kubectl metallb\n.I COMMAND\n.RI [ ARGUMENT ]\n.RI [ FLAGS ]"
        print ".SH DESCRIPTION"
}

/^```/ { in_help = ($0 == "```text"); next }
!in_help || /^$/ { next }
/^[A-Z][a-z]+:$/ { section = toupper(substr($0, 1, length($0) - 1)); print ".SH " section; next }
/^Exit code: / { print ".SH EXIT STATUS"; sub(/^Exit code: /, "") }
/^  / && section == "EXAMPLES" { print ".EX\n" escape(substr($0, 3)) "\n.EE"; next }
/^  / { print_entry(substr($0, 3)); next }
{ print escape($0) }

END {
        print ".SH SEE ALSO\n.BR kubectl (1)\n.PP\n.B kubectl metallb help\n.I COMMAND\nshows more examples for each command."
}
