# SPDX-License-Identifier: Apache-2.0
"""The limits of the rows that are known to miss their goals, by unit. Such a row fails only above its limit, and any other above its goal.

Set a limit 10 % above the result for a size or a ratio, and 50 % for a time. It may only fall, and no row may be added, so that a program
cannot get a little slower with each release. test/make/test_bench.py compares this table with the previous release."""

LIMITS: dict[str, dict[str, float]] = {
    "x": {
        "1,000 waiting services to the last status, against bare patches": 1.35,
        "controller's cpu time for a new service, the last 1,000 of 10,000 against the first 1,000": 1.28,
        "cpu time for one change, with 10,000 services against 10": 1.36,
        "cpu time of plan, 1,000 tenants with label selectors against 100": 13.6,
        "cpu time of plan, 1,000 nodes with a bgppeer each against 100": 14.7,
    },
    " MiB": {
        "controller's memory with 1,000 services, after a restart": 9.95,
        "controller's memory with 10,000 services, assigned": 27.3,
        "controller's memory with 10,000 services, after a restart": 25.1,
        "speaker's memory with 1,000 services and slices, the largest of three": 10.8,
        "speaker's memory with 10,000 services and slices, the largest of three": 33.8,
        "memory of the image's speaker with 1,000 services": 10.2,
    },
    " s": {
        "cpu time to assign ips to 10,000 services as they are created": 14.3,
        "cpu time to assign ips to 10,000 services, with metallb's roles": 15,
        "cpu time to load 10,000 services and slices, all announced by one speaker": 36,
        "cpu time of a speaker while all tenants get their ips, 1,000 tenants with layer 2": 1.95,
        "cpu time of a speaker while all tenants get their ips, 1,000 tenants with bgp": 2.7,
        "cpu time of the controller while all tenants get their ips, 1,000 tenants with layer 2": 4.35,
        "cpu time of the controller while all tenants get their ips, 1,000 tenants with bgp": 4.05,
        "controller's cpu time while the router is down for 20 s, 1,000 tenants with bgp": 1.15,
        "cpu time of plan, 10,000 services in spread groups": 0.81,
    },
    " ms": {
        "kubectl metallb why, 10,000 services": 495,
        "arp answer while 1,000 services are created, p99": 3,
        "ndp answer while 1,000 services are created, p99": 3,
        "speaker's cpu time for a new service, 1,000 tenants with layer 2": 8.55,
        "speaker's cpu time for a new service, 1,000 tenants with bgp": 6.75,
    },
    " %": {
        "at rest, 20 nodes and 200 ips: cpu of the busiest speaker": 3.44,
    },
}
