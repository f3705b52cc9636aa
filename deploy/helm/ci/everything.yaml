# Values that turn on every part of the chart, for its checks.
clusterId: 5d1f0c8e3b7a49628f04d2a6c9be7310
found: "2026-11-24T06:00:00Z"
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
region:
  name: eu
  peers:
    us.east: {cluster: 9f2c61d04ab7483e95c1f7a2d8e3b650, addresses: ["hapax.us.example.com:7440"], tenants: ["*"]}
  service: {type: LoadBalancer, annotations: {team: payments}, loadBalancerSourceRanges: [10.2.0.0/16]}
  group: production
storage: {className: fast}
nodeSelector: {pool: storage}
tolerations: [{key: storage, operator: Exists}]
serviceAccountName: default
commonLabels: {team: platform, release: monitoring}
listenAddress: "::"
extraVolumes: [{name: scratch, emptyDir: {}}]
extraVolumeMounts: [{name: scratch, mountPath: /scratch}]
podLabels: {team: payments}
podAnnotations: {team: payments}
gateway:
  envFrom: [{secretRef: {name: webhooks}}]
  enabled: true
  service: {type: LoadBalancer, port: 8080, annotations: {team: payments}}
  config: |
    backend = "http://shop:3000"
    caller = "one"

    [[route]]
    match = "POST /charges"
monitoring: {serviceMonitor: true, rules: true, dashboards: true, runbookUrl: "https://docs.example.com/", labels: {release: monitoring}}
networkPolicy:
  enabled: true
  clients: [{namespaceSelector: {matchLabels: {team: payments}}}]
  monitors: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
  regions: [{ipBlock: {cidr: 10.2.0.0/16}}]
backup: {staleSeconds: 129600}
archive:
  enabled: true
  place: s3://bucket/hapax
  encryptTo: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]
  authorities: {configMap: authorities}
  envFrom: [{secretRef: {name: bucket}}]
  serviceAccountName: archivist
restore: {claim: old-backups, path: 2026-11-24T060708.009Z, flags: [--trust-clock]}
