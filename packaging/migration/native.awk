# SPDX-License-Identifier: Apache-2.0
# Prints the settings that MetalLB's native mode rejects. The input has "KIND NAME - -" for each object, and "KIND NAME FIELD VALUE" for
# each field of its spec that is set.

$1 == "BFDProfile" && $3 == "-" { print $1, $2 }
$3 ~ /^(dynamicASN|localASN|interface|connectTime|bfdProfile|enableGracefulRestart|vrf|dualStackAddressFamily|disableMP)$/ ||
        $3 == "keepaliveTime" && $4 ~ /[1-9]/ { print $3, "in", $1, $2 }
$3 == "peerAddress" && $4 ~ /:/ { print "an IPv6 address in", $1, $2 }
$3 == "communities" && /large:/ { print "a large community in", $1, $2 }
$3 == "addresses" && /:/ { has_ipv6[$2] }
$1 == "BGPAdvertisement" && $3 == "-" { pools[$2] = "" }
$1 == "BGPAdvertisement" && $3 ~ /^ipAddressPool/ { name = $2; $2 = ""; gsub(/\[|\]/, " "); pools[name] = pools[name] $0 }

END {
        for (name in pools)
                for (pool in has_ipv6)
                        if (pools[name] == "" || index(pools[name], " " pool " ")) print "the IPv6 pool", pool, "in BGPAdvertisement", name
}
