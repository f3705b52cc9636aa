# The data region eu, with us.yaml and the witness ap.yaml. docs/operating/kubernetes.md has the steps.
# Generate ids of your own, and use your own image, names and networks.
clusterId: e1a7c4903b5d4f28a6c0d9e2b7f31845
# From `date -u +%FT%TZ`, on the day of the installation.
found: "2026-11-24T06:00:00Z"
image: {repository: registry.example.com/hapax}
# The same in both data regions.
clients:
  payments: {caller: ["acme:payments.*"]}
config: |
  [[policies.rules]]
  tenant = "acme"
  first_sent = "required"
region:
  name: eu
  peers:
    us:
      cluster: 9f2c61d04ab7483e95c1f7a2d8e3b650
      addresses: ["hapax.us.example.com:7440"]
      tenants: [acme]
      authority: {configMap: hapax-regions, key: us.crt}
    ap:
      cluster: a4d83b17c95e4062b1f8e7c3d20a9f56
      addresses: ["hapax.ap.example.com:7440"]
      tenants: [acme]
      authority: {configMap: hapax-regions, key: ap.crt}
  service:
    type: LoadBalancer
    loadBalancerSourceRanges: [10.2.0.0/16, 10.3.0.0/16]
