{{- if and .Values.found .Release.IsInstall }}
{{- $pod := include "hapax.adminPod" (list . "init" "--timeout=5m" "--cluster" (include "hapax.addresses" (list . .Values.replicas))) }}
{{- /* Its name follows its pod, which Kubernetes does not let change. */}}
# Founds the cluster, unless a node has one. It is no hook: Helm runs those after it has waited for pods that need this Job.
apiVersion: batch/v1
kind: Job
metadata: {{- include "hapax.metadata" (list . (printf "-init-%s" (print $pod (include "hapax.jobPodMetadata" (list . "init")) | sha256sum | trunc 8)) "init") | nindent 2 }}
spec:
  backoffLimit: 20
  template:
    metadata: {{- include "hapax.jobPodMetadata" (list . "init") | nindent 6 }}
    spec: {{- $pod | nindent 6 }}
{{- end }}
