# SPDX-License-Identifier: Apache-2.0
# Prints the first thing that a node lacks after its speaker was replaced, or nothing. The variable `part` says what the next file holds:
# the lines of read_services (see result.sh), or the facts (see speakers.sh) from before, from now, or from elsewhere.
#
# Routes are compared by number, because MetalLB also reports an IP as announced if no session carries it. A router may get one route
# less for each IP that has left its Service, whose Service has lost its last endpoint, or that has followed the Pod of a Service with the
# policy Local to another node.

part == "services" { if ($4 != "idle") policy[$1] = $2; next }
$1 == "session" { sent[part, $2] = $3; if (part == "before") routers[$2]; next }
part == "before" { announced[++n_announced] = $1 " " $2 }
{ has[part, $1, $2] }

function report(text) {
        print text
        exit
}

END {
        for (router in routers)
                if (!(("now", router) in sent)) report("no BGP session with " router)
        for (i = 1; i <= n_announced; i++) {
                split(announced[i], fact, " ")
                if (("now", fact[1], fact[2]) in has) continue
                is_released = !(fact[2] in policy)
                is_elsewhere = ("elsewhere", fact[1], fact[2]) in has
                if (fact[1] == "layer2" && !is_released && !is_elsewhere) unannounced = unannounced ", " fact[2]
                if (fact[1] == "bgp" && (is_released || is_elsewhere && policy[fact[2]] == "Local")) n_gone++
        }
        for (router in routers)
                if (sent["now", router] + n_gone < sent["before", router])
                        report("router " router " gets " sent["now", router] " of " sent["before", router] " routes")
        # This comes last, because ACCEPT_LOSS excuses it and must not hide the others. It names every IP that is excused.
        if (unannounced != "") report("no node announces " substr(unannounced, 3))
}
