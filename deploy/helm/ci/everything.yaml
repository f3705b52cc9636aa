# Values that turn on every part of the chart, for its checks.
clusterId: 5d1f0c8e3b7a49628f04d2a6c9be7310
image: {repository: localhost/hapax, pullSecrets: [registry]}
replicas: 5
spreadOverZones: required
config: |
  [log]
  format = "json"

  [policies.default]
  retention_success_ms = "48h"
env: [{name: HAPAX_CLUSTER_SPREAD_LEADERS, value: "true"}]
clients:
  payments: {caller: ["default:payments.*"], rate: 2000000}
certificates: {dnsNames: [hapax.example.com]}
storage: {className: fast}
nodeSelector: {pool: storage}
tolerations: [{key: storage, operator: Exists}]
serviceAccountName: default
podLabels: {team: payments}
podAnnotations: {team: payments}
gateway:
  enabled: true
  config: |
    backend = "http://shop:3000"
    caller = "one"

    [[route]]
    match = "POST /charges"
monitoring: {serviceMonitor: true, rules: true, dashboards: true, labels: {release: monitoring}}
networkPolicy:
  enabled: true
  clients: [{namespaceSelector: {matchLabels: {team: payments}}}]
  monitors: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
backup: {enabled: true}
restore: {claim: old-backups, path: 2026-11-24T060708.009Z, flags: [--trust-clock]}
