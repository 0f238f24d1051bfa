# SPDX-License-Identifier: Apache-2.0
# Turns the metrics of a speaker of MetalLB or metallb-c into the facts that speakers.sh describes.

function label(name) {
        return match($0, "[{,]" name "=\"[^\"]*") ? substr($0, RSTART + length(name) + 3, RLENGTH - length(name) - 3) : ""
}

# MetalLB counts an IP that awaits a session as announced, so it must count for metallb-c too. Otherwise it would look lost.
/^metallb_speaker_(announced|awaiting_session)[{]/ && $NF == 1 && !seen[label("protocol") label("ip")]++ {
        print label("protocol"), label("ip")
}
/^metallb_k8s_client_config_stale_bool/ && $NF == 1 { print "invalid" }
/^metallb_build_info[{]version="[1-9]/ { print "metallb-c" }
/^metallb_bgp_session_up[{]/ && $NF == 1 { is_up[label("peer")] }
/^metallb_bgp_announced_prefixes_total[{]/ { sent[label("peer")] += $NF }
# Only the mode frr-k8s names a peer without its port.
/^frrk8s_bgp_session_up[{]/ { lacks_port = 1 }

END {
        for (peer in is_up) {
                router = peer
                if (!lacks_port) sub(/:[0-9]+$/, "", router)
                gsub(/\[|\]/, "", router)
                total[router] += sent[peer]
        }
        for (router in total) print "session", router, total[router]
}
