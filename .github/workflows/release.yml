# SPDX-License-Identifier: Apache-2.0
# Publishes a tag such as v1.2.3 to ghcr.io/OWNER/REPOSITORY, and creates a GitHub release.
# If the secrets COSIGN_KEY and COSIGN_PASSWORD exist, the release is signed. See docs/development/releasing.md.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/test.yml
  publish:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # includes the tags, which make compares with the file VERSION
          persist-credentials: false
      - uses: actions/setup-python@v7 # reads .python-version
      - uses: sigstore/cosign-installer@v4.1.2 # it has no tag v4
        with:
          cosign-release: v3.0.4 # as newest/cosign in test/deps, with which `make publish` is tested
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: make publish
        env:
          # The token cannot push to another project's package, and OWNER/controller may be one.
          REGISTRY: ghcr.io/${{ github.repository }}
          CONTAINER_TOOL: buildah # only buildah builds the images reproducibly
          COSIGN_KEY: ${{ secrets.COSIGN_KEY && 'env://COSIGN_PRIVATE_KEY' || '' }}
          COSIGN_PRIVATE_KEY: ${{ secrets.COSIGN_KEY }}
          COSIGN_PASSWORD: ${{ secrets.COSIGN_PASSWORD }}
      - run: make github-release
        env:
          GH_TOKEN: ${{ github.token }}
