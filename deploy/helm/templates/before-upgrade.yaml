{{- /* Drains and removes the nodes beyond `replicas`; a failure stops the upgrade before any pod is deleted. */}}
{{- $trim := list . "node" "trim" (printf "%s-" (include "hapax.name" .)) (toString (int .Values.replicas)) "--timeout=1m" }}
{{- $jobs := list (dict "name" "trim" "events" "pre-upgrade,pre-rollback" "retries" 2 "command" $trim) }}
{{- /* Kubernetes would stop the first pod of an update even if another one is down. A rollback may be the repair, so it goes ahead. */}}
{{- with .Values.upgrade.waitForNodes }}
{{- $wait := list $ "node" "wait" (printf "--timeout=%s" .) }}
{{- $jobs = append $jobs (dict "name" "wait" "events" "pre-upgrade" "retries" 0 "command" $wait) }}
{{- end }}
{{- if .Values.upgrade.hooks }}
{{- range $weight, $job := $jobs }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "hapax.metadata" (list $ (printf "-%s" $job.name) $job.name) | nindent 2 }}
  annotations:
    helm.sh/hook: {{ $job.events }}
    helm.sh/hook-weight: {{ quote $weight }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: {{ $job.retries }}
  template:
    metadata:
      labels: {{- include "hapax.selector" (list $ $job.name) | nindent 8 }}
    spec: {{- include "hapax.adminPod" $job.command | nindent 6 }}
{{- end }}
{{- end }}
