# SPDX-License-Identifier: Apache-2.0
name: Feature request
description: Propose something that metallb-c cannot do yet.
labels: [enhancement]
body:
  - type: textarea
    id: need
    attributes:
      label: Need
      description: What do you want to achieve, and how do you work around it today?
    validations: {required: true}
  - type: textarea
    id: proposal
    attributes:
      label: Proposal
      description: How should it work? If your setup matters, attach the archive from `kubectl metallb bug-report`, compressed with gzip.
