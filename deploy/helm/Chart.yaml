apiVersion: v2
name: hapax
description: A distributed, sharded idempotency store. Run it once.
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.30.0-0"
keywords: [idempotency, raft, payments]
