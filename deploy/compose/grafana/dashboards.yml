apiVersion: 1
providers:
  - name: hapax
    folder: Hapax
    type: file
    options:
      path: /dashboards
