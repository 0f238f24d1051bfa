# SPDX-License-Identifier: Apache-2.0
"""The results of the rows that are known to miss their goals. Such a row fails only if it exceeds this result by the margin in row.py."""

RESULTS: dict[str, float] = {
    "controller's memory with 10,000 services, assigned": 22.9,  # MiB
    "controller's memory with 10,000 services, after a restart": 21.1,  # MiB
    "cpu time to assign ips to 10,000 services as they are created": 8.3,  # s
    "cpu time to assign ips to 10,000 services, with metallb's roles": 11.6,  # s
    "speaker's memory with 1,000 services and slices, the largest of three": 9.8,  # MiB
    "speaker's memory with 10,000 services and slices, the largest of three": 30.1,  # MiB
    "cpu time to load 10,000 services and slices, all announced by one speaker": 24,  # s
    "speaker's cpu time for a new service, the last 1,000 of 10,000 against the first 1,000": 1.21,
    "kubectl metallb why, 10,000 services": 412,  # ms
    "memory of the image's speaker with 1,000 services": 9.2,  # MiB
    "at rest, 20 nodes and 200 ips: cpu of the busiest speaker": 2.3,  # %
    "cpu time for one change, with 10,000 services against 10": 1.23,
    "ndp answer against a bare libpcap loop, p50": 1.13,
    "arp answer while 1,000 services are created, p99": 2.3,  # ms
    "ndp answer while 1,000 services are created, p99": 2.5,  # ms
}
