# The witness of eu.yaml and us.yaml. It stores only votes. docs/operating/kubernetes.md has the steps.
# Generate ids of your own, and use your own image, names and networks.
clusterId: a4d83b17c95e4062b1f8e7c3d20a9f56
# From `date -u +%FT%TZ`, on the day of the installation.
found: "2026-11-24T06:00:00Z"
image: {repository: registry.example.com/hapax}
shards: 1
storage: {size: 5Gi}
region:
  name: ap
  peers:
    eu:
      cluster: e1a7c4903b5d4f28a6c0d9e2b7f31845
      addresses: ["hapax.eu.example.com:7440"]
      tenants: [acme]
      authority: {configMap: hapax-regions, key: eu.crt}
    us:
      cluster: 9f2c61d04ab7483e95c1f7a2d8e3b650
      addresses: ["hapax.us.example.com:7440"]
      tenants: [acme]
      authority: {configMap: hapax-regions, key: us.crt}
  service:
    type: LoadBalancer
    loadBalancerSourceRanges: [10.1.0.0/16, 10.2.0.0/16]
