# SPDX-License-Identifier: Apache-2.0
name: Bug report
description: Something does not work, or differs from MetalLB in a way that the manual does not list.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Do not describe a vulnerability here. Follow SECURITY.md instead.
  - type: textarea
    id: problem
    attributes:
      label: Problem
      description: What did you do, what did you expect, and what happened?
    validations: {required: true}
  - type: textarea
    id: archive
    attributes:
      label: Bug report archive
      description: >-
        Run `kubectl metallb bug-report`, compress the archive with gzip, and attach it here. It contains no Secrets, but it shows your IPs,
        names and logs, so review it first. If you cannot share it, give the version and the output of `kubectl metallb status`.
        Without the plugin, run `kubectl exec -n metallb-system deploy/metallb-controller -- /controller explain status`.
    validations: {required: true}
  - type: dropdown
    id: mode
    attributes:
      label: Mode
      multiple: true
      options: [Layer 2, BGP]
  - type: input
    id: cluster
    attributes:
      label: Kubernetes distribution and network plugin
      placeholder: k3s 1.34 with Flannel
    validations: {required: true}
  - type: textarea
    id: router
    attributes:
      label: Router
      description: For BGP, give the router's model and version, its log, and its BGP configuration without passwords.
