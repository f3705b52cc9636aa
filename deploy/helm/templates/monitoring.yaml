{{- $name := include "hapax.name" . }}
{{- /* Alerts count by job, so each release has a job of its own, also among namespaces. */}}
{{- $job := printf "%s/%s" .Release.Namespace $name }}
{{- $runbooks := "$externalLabels.runbooks" }}
{{- with .Values.monitoring.runbookUrl }}{{ $runbooks = printf "`%s`" (trimSuffix "/" .) }}{{ end }}
{{- if .Values.monitoring.serviceMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "hapax.metadata" (list . "" "node") | nindent 2 }}
    {{- include "hapax.monitoringLabels" $ }}
spec:
  selector:
    matchLabels: {{- include "hapax.selector" (list . "node") | nindent 6 }}
  endpoints:
    - port: monitor
      scheme: https
      interval: 15s
      tlsConfig:
        serverName: {{ $name }}.{{ .Release.Namespace }}.svc
        ca:
          secret: {name: {{ $name }}-client-prometheus, key: ca.crt}
        cert:
          secret: {name: {{ $name }}-client-prometheus, key: tls.crt}
        keySecret: {name: {{ $name }}-client-prometheus, key: tls.key}
      relabelings:
        - {action: replace, targetLabel: job, replacement: "hapax/{{ $job }}"}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
        {{- with .Values.region.group }}
        - {action: replace, targetLabel: region_group, replacement: {{ quote . }}}
        {{- end }}
{{- if .Values.gateway.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "hapax.metadata" (list . "-gateway" "gateway") | nindent 2 }}
    {{- include "hapax.monitoringLabels" $ }}
spec:
  selector:
    matchLabels: {{- include "hapax.selector" (list . "gateway") | nindent 6 }}
  endpoints:
    - port: monitor
      interval: 15s
      relabelings:
        - {action: replace, targetLabel: job, replacement: "hapax-gateway/{{ $job }}"}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- end }}
{{- if .Values.monitoring.rules }}
{{- range $file := list "rules" "alerts" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "hapax.metadata" (list $ (printf "-%s" $file) "node") | nindent 2 }}
    {{- include "hapax.monitoringLabels" $ }}
spec: {{- $.Files.Get (printf "files/%s.yml" $file) | replace `job="hapax"` `job=~"hapax/.+"` | replace `job="hapax-gateway"` `job=~"hapax-gateway/.+"` | replace "$externalLabels.runbooks" $runbooks | nindent 2 }}
{{- end }}
{{- end }}
{{- if and .Values.backup.enabled .Values.backup.staleSeconds }}
{{- $own := printf `{namespace="%s", cronjob="%s-backup"}` .Release.Namespace $name }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "hapax.metadata" (list . "-backup" "backup") | nindent 2 }}
    {{- include "hapax.monitoringLabels" $ }}
spec:
  groups:
    - name: hapax-backup
      rules:
        - alert: HapaxBackupOld
          expr: >
            time() - (max(kube_cronjob_status_last_successful_time{{ $own }}) or max(kube_cronjob_created{{ $own }}) or vector(-Inf))
            > {{ int .Values.backup.staleSeconds }}
          for: 15m
          labels: {severity: ticket, job: "hapax/{{ $job }}"}
          annotations:
            summary: "no recent backup of {{ $job }} is known"
            runbook: docs/runbooks/backup-old.md
            runbook_url: {{ printf "{{ with %s }}{{ . }}/backup-old.md{{ end }}" $runbooks | quote }}
{{- end }}
{{- if .Values.monitoring.dashboards }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "hapax.metadata" (list . "-dashboards" "node") | nindent 2 }}
    grafana_dashboard: "1"
data:
  {{- range $path, $_ := .Files.Glob "files/dashboards/*.json" }}
  hapax-{{ base $path }}: {{ $.Files.Get $path | fromJson | toJson | quote }}
  {{- end }}
{{- end }}
