# SPDX-License-Identifier: Apache-2.0
# Turns FRR's `show bgp vrf all summary json` into the facts that speakers.sh describes. The input has no white space, and a line break
# in place of each opening brace. So a line has the members of one object, and the line before ends with that object's key.

/"state":"Established"/ { sent[key] += match($0, /"pfxSnt":[0-9]+/) ? substr($0, RSTART + 9, RLENGTH - 9) : 0 }
{ key = match($0, /"[^"]*":$/) ? substr($0, RSTART + 1, RLENGTH - 3) : "" }
END { for (router in sent) print "session", router, sent[router] }
