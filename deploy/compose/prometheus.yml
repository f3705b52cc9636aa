global:
  scrape_interval: 5s
  evaluation_interval: 15s

rule_files:
  - /rules/rules.yml
  - /rules/alerts.yml

scrape_configs:
  - job_name: hapax
    scheme: https
    tls_config:
      ca_file: /security/ca.crt
      cert_file: /security/own.crt
      key_file: /security/own.key
    static_configs:
      - targets: ["node-1:7421", "node-2:7421", "node-3:7421"]
  - job_name: hapax-gateway
    static_configs:
      - targets: ["gateway:7441"]
