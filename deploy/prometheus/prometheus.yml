# Scrapes the three nodes of deploy/three-node, and a gateway. Check with: promtool check config prometheus.yml
# Start Prometheus with --storage.tsdb.retention.time=30d or more: the budgets of the service levels cover 30 days.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
  # Where your pager finds docs/runbooks, for the annotation runbook_url.
  # external_labels: {runbooks: "https://git.example.com/hapax/blob/main/docs/runbooks"}

rule_files:
  - rules.yml
  - alerts.yml

scrape_configs:
  - job_name: hapax
    # Nodes with certificates: hapax cert client prometheus --ca pki/ca --out prometheus, and in access.toml
    # [clients.prometheus] with monitor = true. Without certificates remove these lines.
    scheme: https
    tls_config:
      ca_file: security/ca.crt
      cert_file: security/own.crt
      key_file: security/own.key
    static_configs:
      - targets: ["10.0.0.1:7421", "10.0.0.2:7421", "10.0.0.3:7421"]
    relabel_configs:
      # Label each target with its node's name, which logs and commands show.
      - source_labels: [__address__]
        regex: 10\.0\.0\.(\d+):\d+
        target_label: node
        replacement: node-$1

  # Every gateway; remove this job if you run none. Set `metrics` in its configuration to an address that Prometheus reaches.
  - job_name: hapax-gateway
    static_configs:
      - targets: ["10.0.0.11:7441"]
