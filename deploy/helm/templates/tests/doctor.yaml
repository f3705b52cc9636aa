apiVersion: v1
kind: Pod
metadata: {{- include "hapax.metadata" (list . "-doctor" "doctor") | nindent 2 }}
  annotations:
    helm.sh/hook: test
spec: {{- include "hapax.adminPod" (list . "doctor") | nindent 2 }}
