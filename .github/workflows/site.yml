# SPDX-License-Identifier: Apache-2.0
# Builds the manual for each pull request, and publishes that of the branch main on GitHub Pages.
# Publishing waits for the set-up in docs/development/releasing.md.
name: site
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency: site-${{ github.ref }}
jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7 # reads .python-version
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - id: pages
        if: github.event_name == 'push' && vars.PUBLISH_SITE == 'true'
        uses: actions/configure-pages@v6
      - run: make site
        env:
          SITE_URL: ${{ steps.pages.outputs.base_url }}
      - uses: actions/upload-pages-artifact@v5
        with:
          path: build/site
  publish:
    if: github.event_name == 'push' && vars.PUBLISH_SITE == 'true'
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      id-token: write
      pages: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v5
