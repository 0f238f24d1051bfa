# SPDX-License-Identifier: Apache-2.0
"""A real Kubernetes cluster on one machine, for the tests and the demo: real etcd, kube-apiserver and kube-proxy, nodes as network
namespaces on a bridge, and a client that uses only ARP, NDP, TCP and UDP.

    with Lab() as lab:                      # about five seconds
        lab.kubectl("get", "nodes")
        lab.start_programs()

lab.py has the API for tests, and sandbox.py explains how a run is isolated and cleaned up. The tests are in test/e2e."""
