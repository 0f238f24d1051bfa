#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Asks `check` what MetalLB would reject or ignore, and applies that to the version and the mode that the way back restores. The rules are
# in cli/commands/check_metallb.c. $work/findings has "LEVEL TEXT" for each of its rows about going back.
# A row about what is rejected begins with this pattern, and then names the modes.
VERDICT='MetalLB 0\.16\.2 '
UNCHECKED="it is not known whether MetalLB accepts your asPathPrepend, or your sharing keys beside serviceSelectors"

# An image without a version counts as the latest. $work/metallb.yaml has a manifest, a ControllerRevision or nothing.
read_metallb() { # sets $metallb_mode and $is_before_0_16_2
        local speakers
        speakers=$(filter_objects only='DaemonSet|ControllerRevision' <"$work/metallb.yaml" | tr -d "\"'")
        metallb_mode=$(awk '$1 == "value:" && previous == "METALLB_BGP_TYPE" { mode = $2 } { previous = $NF } END { print mode }' <<<"$speakers")
        [ -n "$speakers" ] || metallb_mode=$mode
        metallb_mode=${metallb_mode:-native}
        is_before_0_16_2=$(sed -En 's/^[ -]*image: .*speaker[^\/]*:v?0\.(1[0-5]\.[0-9]+|16\.[01])([^0-9].*)?$/yes/p' <<<"$speakers")
}

# Succeeds if the configuration has the settings about which `check` gives a verdict, in a version that may reject them.
needs_verdict() {
        local found
        [ -z "$is_before_0_16_2" ] || return
        found=$(kube get bgpadvertisements.metallb.io -o 'jsonpath={.items[*].spec.asPathPrepend}' 2>"$log") ||
                die "cannot list the BGPAdvertisements: $(last_error)"
        [ -z "$found" ] || return 0
        found=$(kube get l2advertisements.metallb.io -o 'jsonpath={.items[*].spec.serviceSelectors[*]}' 2>"$log") ||
                die "cannot list the L2Advertisements: $(last_error)"
        [ -n "$found" ] || return
        found=$(kube get services --all-namespaces -o 'jsonpath={..annotations}' 2>"$log") || die "cannot list the Services: $(last_error)"
        [[ $found == */allow-shared-ip\"* ]]
}

# A finding fails the command too, so only its output says whether it has run.
ask_check() { # WHO COMMAND...: adds the error of a command that has not run to $check_errors
        local rows
        rows=$("${@:2}" 2>"$log" </dev/null) || true
        if [ -n "$rows" ]; then
                sed -n 's/^\([a-z]*\) *going back */\1 /p' <<<"$rows" >"$work/findings"
        elif [ -s "$log" ]; then
                check_errors+="${check_errors:+; }$1: $(last_error)"
        fi
}

has_answer() { # NEEDS_VERDICT: an older version of `check` gives none
        [ -f "$work/findings" ] && { [ -z "$1" ] || grep -q "^[a-z]* $VERDICT" "$work/findings"; }
}

# The controller's image has the plugin. A controller that does not run cannot say, which is one reason to go back.
read_findings() { # sets $is_unchecked and $check_errors
        local is_needed=''
        check_errors=''
        ! needs_verdict || is_needed=yes
        ask_check controller kube exec "deployment/$deployment" -c controller -- /controller explain check
        has_answer "$is_needed" || ask_check plugin kubectl-metallb check --context "$context" --metallb-namespace "$NAMESPACE"
        is_unchecked=$is_needed
        ! has_answer "$is_needed" || is_unchecked=
}

print_rejected() { # PATTERN of the modes
        [ -n "$is_before_0_16_2" ] || [ ! -f "$work/findings" ] || sed -En "s/^note ($VERDICT\\(($1)\\) .*)/\\1/p" "$work/findings"
}

# ACCEPT_LOSS covers single Services, but not a configuration that MetalLB is known to reject as a whole. In an unfinished migration, the
# controller may be MetalLB's, and MetalLB or an earlier run has accepted the configuration.
check_findings() {
        local rejected modes="mode ([^)]* )?$metallb_mode( [^)]*)?"
        read_findings
        is_yes "${ACCEPT_LOSS:-}" || modes+='|any mode'
        rejected=$(print_rejected "$modes" | awk '{ printf "%s%s", (NR > 1 ? ". " : ""), $0 }')
        [ -z "$rejected" ] || refuse "$rejected"
        [ -z "$is_unchecked" ] || [ -n "$is_resumed" ] || is_yes "${ACCEPT_LOSS:-}" ||
                refuse "$UNCHECKED: the controller is down, or too old to say${check_errors:+ ($check_errors)}. Install the plugin of this" \
                        "version (make plugin, and sudo make install), or compare with docs/migrate.md, Before you go back, and add" \
                        "ACCEPT_LOSS=1"
}

describe_findings() {
        print_rejected 'any mode' | sed 's/.*/  - &./'
        [ -z "$is_unchecked" ] || echo "  - Without an answer of the controller or the plugin, $UNCHECKED."
        if [ -f "$work/findings" ]; then
                sed -n "/^[a-z]* $VERDICT/!s/^note /  - /p" "$work/findings"
        else
                echo "  - The controller did not say which of your settings MetalLB ignores. To list them, run: kubectl metallb check"
        fi
}
