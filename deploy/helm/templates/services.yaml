# All keep pods that are not ready. One shard without a leader makes all its nodes unready, and they still serve the others.
apiVersion: v1
kind: Service
metadata: {{- include "hapax.metadata" (list . "-nodes" "node") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "hapax.selector" (list . "node") | nindent 4 }}
  ports:
    - {name: client, port: 7401, targetPort: client}
    - {name: peer, port: 7411, targetPort: peer}
    - {name: monitor, port: 7421, targetPort: monitor}
    - {name: api, port: 7431, targetPort: api}
---
apiVersion: v1
kind: Service
metadata: {{- include "hapax.metadata" (list . "" "entry") | nindent 2 }}
spec:
  publishNotReadyAddresses: true
  selector: {{- include "hapax.selector" (list . "node") | nindent 4 }}
  ports:
    - {name: client, port: 7401, targetPort: client}
    - {name: api, port: 7431, targetPort: api}
{{- if .Values.region.name }}
---
apiVersion: v1
kind: Service
metadata: {{- include "hapax.metadata" (list . "-region" "region") | nindent 2 }}
  {{- with .Values.region.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.region.service.type }}
  {{- with .Values.region.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  publishNotReadyAddresses: true
  selector: {{- include "hapax.selector" (list . "node") | nindent 4 }}
  ports:
    - {name: region, port: 7440, targetPort: region}
{{- end }}
