# SPDX-License-Identifier: Apache-2.0
"""The results of the rows that are known to miss their goals. Such a row fails only if it exceeds this result by the margin in row.py."""

RESULTS: dict[str, float] = {
    "1,000 waiting services to the last status, against bare patches": 1.23,
    "controller's memory with 1,000 services, after a restart": 9.05,  # MiB
    "controller's cpu time for a new service, the last 1,000 of 10,000 against the first 1,000": 1.24,
    "controller's memory with 10,000 services, assigned": 24.9,  # MiB
    "controller's memory with 10,000 services, after a restart": 22.9,  # MiB
    "cpu time to assign ips to 10,000 services as they are created": 10.4,  # s
    "cpu time to assign ips to 10,000 services, with metallb's roles": 11.1,  # s
    "speaker's memory with 1,000 services and slices, the largest of three": 10.5,  # MiB
    "speaker's memory with 10,000 services and slices, the largest of three": 30.8,  # MiB
    "cpu time to load 10,000 services and slices, all announced by one speaker": 24,  # s
    "kubectl metallb why, 10,000 services": 330,  # ms
    "memory of the image's speaker with 1,000 services": 9.9,  # MiB
    "at rest, 20 nodes and 200 ips: cpu of the busiest speaker": 2.3,  # %
    "cpu time for one change, with 10,000 services against 10": 1.26,
    "arp answer while 1,000 services are created, p99": 2.0,  # ms
    "ndp answer while 1,000 services are created, p99": 2.0,  # ms
    "cpu time of a speaker while all tenants get their ips, 1,000 tenants with layer 2": 1.3,  # s
    "cpu time of a speaker while all tenants get their ips, 1,000 tenants with bgp": 1.8,  # s
    "cpu time of the controller while all tenants get their ips, 1,000 tenants with layer 2": 2.9,  # s
    "cpu time of the controller while all tenants get their ips, 1,000 tenants with bgp": 2.7,  # s
    "speaker's cpu time for a new service, 1,000 tenants with layer 2": 5.9,  # ms
    "speaker's cpu time for a new service, 1,000 tenants with bgp": 4.5,  # ms
    "controller's cpu time while the router is down for 20 s, 1,000 tenants with bgp": 0.77,  # s
    "cpu time of plan, 1,000 tenants with label selectors against 100": 12.4,
    "cpu time of plan, 1,000 nodes with a bgppeer each against 100": 13.4,
    "cpu time of plan, 10,000 services in spread groups": 0.54,  # s
}
