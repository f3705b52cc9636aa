{{- if and .Values.found .Release.IsInstall }}
{{- $pod := include "hapax.adminPod" (list . "init" "--timeout=5m" "--cluster" (include "hapax.addresses" (list . .Values.replicas))) }}
# Founds the cluster, unless a node has one. It is no hook: Helm runs those after it has waited for pods that need this Job.
apiVersion: batch/v1
kind: Job
metadata: {{- include "hapax.metadata" (list . (printf "-init-%s" (sha256sum $pod | trunc 8)) "init") | nindent 2 }}
spec:
  backoffLimit: 20
  template:
    metadata:
      labels: {{- include "hapax.selector" (list . "init") | nindent 8 }}
    spec: {{- $pod | nindent 6 }}
{{- end }}
