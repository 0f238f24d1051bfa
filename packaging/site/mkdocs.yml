# SPDX-License-Identifier: Apache-2.0
# The site of `make site`. There is no repo_url, because the theme would then call GitHub's API from each reader's browser.
site_name: metallb-c
site_description: A load balancer for bare-metal Kubernetes clusters, with layer 2 and BGP
site_url: !ENV [SITE_URL, ""]
docs_dir: !ENV SITE_SOURCE

nav:
  - Getting started:
      - Overview and quick start: README.md
      - docs/how-it-works.md
      - docs/requirements.md
      - docs/install.md
      - docs/distributions.md
      - docs/migrate.md
  - Guides:
      - docs/configure.md
      - docs/addresses.md
      - docs/bgp.md
      - docs/failover.md
      - docs/conflicts.md
      - docs/spread-groups.md
      - docs/dead-nodes.md
      - docs/operate.md
      - docs/upgrade.md
      - docs/metrics.md
      - docs/security.md
      - docs/troubleshoot.md
  - Reference:
      - docs/api.md
      - docs/plugin.md
      - docs/flags.md
      - Helm values: charts/metallb/README.md
      - docs/differences.md
      - docs/figures.md
      - docs/details.md
      - docs/migrate-by-hand.md
      - CHANGELOG.md
  - Development:
      - CONTRIBUTING.md
      - ARCHITECTURE.md
      - docs/development/failover-protocol.md
      - docs/development/compatibility.md
      - docs/development/building.md
      - docs/development/testing.md
      - docs/development/benchmarks.md
      - docs/development/releasing.md
      - SECURITY.md

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  custom_dir: theme
  font: false # the default fonts come from Google
  icon: {logo: material/lan}
  features: [content.code.copy, navigation.footer, navigation.tabs, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Switch to light mode}
extra_css: [assets/manual.css]

plugins:
  - search:
      separator: '[\s\-,:=/()"]+|\.(?!\d)' # so that "restartGrace" finds "speaker.restartGrace"

markdown_extensions:
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # the same anchors as on GitHub
  - pymdownx.highlight:
      pygments_lang_class: true
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: diagram # the theme's own class, "mermaid", shrinks a diagram until a phone cannot show its text
          format: !!python/name:pymdownx.superfences.fence_div_format
