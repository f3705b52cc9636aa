{{/* The one file of all nodes. What is set by variables leaves the other sections to the value `config`. */}}
{{- define "hapax.nodeFile" -}}
{{ .Values.config }}

[security]
dir = "/etc/hapax/security"

[cluster]
id = "{{ include "hapax.id" . }}"
shards = {{ int .Values.shards }}
founding = "init"
{{- range $i := until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" (include "hapax.name" $) $i }}

[[cluster.nodes]]
name = "{{ $pod }}"
peer = "{{ $pod }}.{{ include "hapax.domain" $ }}:7411"
client = "{{ $pod }}.{{ include "hapax.domain" $ }}:7401"
{{- end }}
{{- if .Values.region.name }}

[region]
name = {{ quote .Values.region.name }}
listen = "{{ include "hapax.listen" $ }}:7440"
{{- range $name, $peer := .Values.region.peers }}

[region.peers.{{ quote $name }}]
cluster = {{ quote $peer.cluster }}
addresses = {{ toJson $peer.addresses }}
tenants = {{ toJson $peer.tenants }}
{{- end }}
{{- else if .Values.region.peers }}
{{- fail "region.peers needs region.name" }}
{{- end }}
{{- end }}

{{- define "hapax.accessFile" -}}
revoked = {{ toJson .Values.revoked }}
{{- range $name, $roles := include "hapax.clients" . | fromYaml }}

[clients.{{ $name }}]
{{- range $role, $value := $roles }}
{{ $role }} = {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "hapax.gatewayFile" -}}
listen = "{{ include "hapax.listen" $ }}:8080"
metrics = "{{ include "hapax.listen" $ }}:7441"
cluster = "{{ include "hapax.addresses" (list . 3) }}"
security = "/etc/hapax/client"
leave_ms = 5000
{{ required "gateway.config is required, with `backend` and `caller`" .Values.gateway.config }}
{{- end }}
