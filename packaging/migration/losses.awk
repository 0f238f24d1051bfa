# SPDX-License-Identifier: Apache-2.0
# Prints what each Service has lost. The variable `part` says what the next file holds: the names of the Services that the plan has
# excused, the IPs that are announced, and the lines of read_services (see result.sh) from now and, last, from before.

part == "excused" { is_excused[$1] }
part == "announced" { is_announced[$1] }
{ ip = $1; service = $3; state = $4; request = $6 }
part == "now" { request_now[service] = request; state_now[service, ip] = state }
part != "before" || service in is_excused { next }
request_now[service] != request { next } # its owner has changed or deleted it
!((service, ip) in state_now) { print "Service " service " no longer has the IP " ip; next }
state_now[service, ip] != "idle" && !(ip in is_announced) { print "no node announces " ip " of Service " service }
