apiVersion: v2
name: metallb-system
version: 0.0.0
dependencies:
  - name: metallb
    version: ">=1.0.0-0"
