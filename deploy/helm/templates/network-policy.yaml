{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "hapax.metadata" (list . "" "node") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "hapax.selector" (list . "node") | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7411}]
      from:
        - podSelector:
            matchLabels: {{- include "hapax.selector" (list . "node") | nindent 14 }}
    - ports: [{port: 7401}, {port: 7431}]
      from:
        - podSelector:
            matchLabels: {{- include "hapax.release" . | nindent 14 }}
        {{- with .Values.networkPolicy.clients }}{{ toYaml . | nindent 8 }}{{ end }}
    {{- /* An empty `from` would admit everyone. */}}
    {{- with .Values.networkPolicy.monitors }}
    - ports: [{port: 7421}]
      from: {{- toYaml . | nindent 8 }}
    {{- else }}
    {{- if $.Values.monitoring.serviceMonitor }}{{ fail "networkPolicy.monitors must admit your Prometheus" }}{{ end }}
    {{- end }}
    {{- if .Values.region.peers }}
    {{- if not .Values.networkPolicy.regions }}{{ fail "networkPolicy.regions must admit the other regions" }}{{ end }}
    - ports: [{port: 7440}]
      from: {{- toYaml .Values.networkPolicy.regions | nindent 8 }}
    {{- end }}
{{- end }}
