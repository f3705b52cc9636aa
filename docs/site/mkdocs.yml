# Zensical's configuration. `build` copies it beside the pages and the menu that stage.py writes.
INHERIT: menu.yml
site_name: Hapax
docs_dir: pages
use_directory_urls: false

theme:
  font: false
  features: [navigation.tabs, navigation.footer, content.code.copy]
  palette:
    - { media: "(prefers-color-scheme: light)", scheme: default }
    - { media: "(prefers-color-scheme: dark)", scheme: slate }

plugins:
  - search

markdown_extensions:
  - tables
  - toc:
      permalink: true
      # The same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } }
  - pymdownx.superfences:
      custom_fences:
        - { name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format "" }

extra_css: [site.css]
extra_javascript: [mermaid.min.js]
