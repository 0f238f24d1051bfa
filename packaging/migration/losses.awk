# SPDX-License-Identifier: Apache-2.0
# Prints what each Service has lost. The variable `part` says what the next file holds: the names of the Services that the plan has
# excused, the IPs that are announced, and the lines of read_services (see result.sh) from now and, last, from before.

part == "excused" { is_excused[$1] }
part == "announced" { is_announced[$1] }
part == "now" { request[$3] = $6; state[$3, $1] = $4 }
part != "before" || $3 in is_excused { next }
request[$3] != $6 { next } # its owner has changed or deleted it
!(($3, $1) in state) { print "Service " $3 " no longer has the IP " $1; next }
state[$3, $1] != "idle" && !($1 in is_announced) { print "no node announces " $1 " of Service " $3 }
