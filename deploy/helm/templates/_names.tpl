{{/* The name of the StatefulSet, and the beginning of all others. */}}
{{- define "hapax.name" -}}
{{- $name := .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-hapax" .Release.Name) (contains "hapax" .Release.Name)) }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" $name) }}
{{- fail (printf "%q cannot name Services and Jobs: it must begin with a letter, and have at most 40 of a-z 0-9 -" $name) }}
{{- end }}
{{- $name }}
{{- end }}

{{/* The labels of all pods of a release. */}}
{{- define "hapax.release" -}}
app.kubernetes.io/name: hapax
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The labels that select one kind of pod. Takes (list $ COMPONENT). */}}
{{- define "hapax.selector" -}}
{{ include "hapax.release" (first .) }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* The name, namespace and labels of an object. Takes (list $ SUFFIX COMPONENT); further labels may follow. */}}
{{- define "hapax.metadata" -}}
{{- $root := first . -}}
name: {{ include "hapax.name" $root }}{{ index . 1 }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "hapax.selector" (list $root (last .)) | nindent 2 }}
  app.kubernetes.io/managed-by: {{ $root.Release.Service }}
  {{- with $root.Values.commonLabels }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}

{{/* The address on which nodes and gateways listen, as it stands before a port. */}}
{{- define "hapax.listen" -}}
{{ ternary "[::]" "0.0.0.0" (eq (.Values.listenAddress | default "") "::") }}
{{- end }}

{{/* The labels of monitors and rules, beyond those of all objects. */}}
{{- define "hapax.monitoringLabels" -}}
{{- range $key, $value := .Values.monitoring.labels }}
{{- if not (hasKey ($.Values.commonLabels | default dict) $key) }}
    {{ $key }}: {{ quote $value }}
{{- else if ne (get $.Values.commonLabels $key) $value }}
{{- fail (printf "commonLabels and monitoring.labels differ in %s: Prometheus would select no monitor and no rule" $key) }}
{{- end }}
{{- end }}
{{- end }}

{{/* The DNS domain of the nodes' pods. */}}
{{- define "hapax.domain" -}}
{{ include "hapax.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The client addresses of the first nodes. Takes (list $ COUNT). */}}
{{- define "hapax.addresses" -}}
{{- $root := first . }}
{{- range $i := until (int (min (last .) $root.Values.replicas)) }}
{{- if $i }},{{ end }}{{ include "hapax.name" $root }}-{{ $i }}.{{ include "hapax.domain" $root }}:7401
{{- end }}
{{- end }}

{{/* The HTTP APIs of the first nodes. A client that knew only the Service could stay connected to a pod that does not serve. */}}
{{- define "hapax.urls" -}}
{{- range $i := until (int (min 3 .Values.replicas)) }}
{{- if $i }},{{ end }}https://{{ include "hapax.name" $ }}-{{ $i }}.{{ include "hapax.domain" $ }}:7431
{{- end }}
{{- end }}

{{- define "hapax.id" -}}
{{ required "clusterId is required: generate it once with `openssl rand -hex 16`, and keep it in your values" .Values.clusterId }}
{{- end }}

{{/* All clients with their roles, as YAML. The user's roles for a client of the chart replace the chart's. */}}
{{- define "hapax.clients" -}}
{{- $all := list "*" }}
{{- $clients := dict "admin" (dict "reader" $all "operator" $all "admin" $all "monitor" true) }}
{{- if .Values.gateway.enabled }}{{ $_ := set $clients "gateway" (dict "caller" .Values.gateway.scopes) }}{{ end }}
{{- if .Values.monitoring.serviceMonitor }}{{ $_ := set $clients "prometheus" (dict "monitor" true) }}{{ end }}
{{- if .Values.backup.enabled }}{{ $_ := set $clients "backup" (dict "reader" $all) }}{{ end }}
{{- /* Nodes of 0.3.0 refuse a file with `archiver`, so only a release with a follower has it. */}}
{{- if (.Values.archive).enabled }}{{ $_ := set $clients "archive" (dict "reader" $all "archiver" true) }}{{ end }}
{{- range $name, $roles := .Values.clients }}{{ $_ := set $clients $name $roles }}{{ end }}
{{- toYaml $clients }}
{{- end }}
