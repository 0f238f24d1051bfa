# SPDX-License-Identifier: Apache-2.0
"""Tests that need VLANs, bonds, VRFs, ipvlan, IPVS or netem, which the machine's own kernel may lack.

The nodes and their switch run in one guest of User-Mode Linux. The API server, the controller, the clients and the tests stay outside,
because a system call in the guest costs about 0.1 ms and a new process 0.1 s.

guest.py boots the guest, whose PID 1 is agent.py. networks.py connects the nodes, and lab.py has the API for tests."""
