{{- /*
Jobs that run in this order before Helm changes a pod; one that fails stops it.

- trim drains and removes the nodes beyond `replicas`. A rollback runs the hooks of the revision that it returns to, so every
  revision has this one.
- wait: Kubernetes would stop the first pod of an update even if another one is down. A rollback may be the repair, so it goes ahead.
- trim-again: a pod that was still starting may have joined during the wait.
*/}}
{{- $trim := list . "node" "trim" (printf "%s-" (include "hapax.name" .)) (toString (int .Values.replicas)) "--timeout=1m" }}
{{- $events := ternary "pre-upgrade,pre-rollback" "pre-rollback" .Values.upgrade.hooks }}
{{- $jobs := list (dict "name" "trim" "events" $events "retries" 2 "command" $trim) }}
{{- if and .Values.upgrade.hooks .Values.upgrade.waitForNodes }}
{{- $wait := list . "node" "wait" (printf "--timeout=%s" .Values.upgrade.waitForNodes) }}
{{- $jobs = append $jobs (dict "name" "wait" "events" "pre-upgrade" "retries" 0 "command" $wait) }}
{{- $jobs = append $jobs (dict "name" "trim-again" "events" "pre-upgrade" "retries" 2 "command" $trim) }}
{{- end }}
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
    metadata: {{- include "hapax.jobPodMetadata" (list $ $job.name) | nindent 6 }}
    spec: {{- include "hapax.adminPod" $job.command | nindent 6 }}
{{- end }}
