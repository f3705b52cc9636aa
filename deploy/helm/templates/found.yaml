{{- if .Release.IsInstall }}
{{- $found := toString .Values.found }}
{{- $restores := or .Values.restore.claim .Values.restore.path }}
{{- if or (eq $found "true") (not (or $found $restores)) }}
{{- fail "found must be a time, from `date -u +%FT%TZ`, for a new cluster; or false for one that exists. Keep it in your values" }}
{{- end }}
{{- if or $restores (ne $found "false") }}
{{- /* The pod checks the time: a rollback applies this Job again without rendering it. A restore never founds an empty cluster. */}}
{{- $time := ternary "2000-01-01T00:00:00Z" $found (not (empty $restores)) }}
{{- $pod := include "hapax.adminPod" (list . "init" "--timeout=5m" (print "--within-a-day-of=" $time) "--cluster" (include "hapax.addresses" (list . .Values.replicas))) }}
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
{{- end }}
