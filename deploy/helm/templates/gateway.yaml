{{- if .Values.gateway.enabled }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "hapax.metadata" (list . "-gateway" "gateway") | nindent 2 }}
data:
  gateway.toml: | {{- include "hapax.gatewayFile" . | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "hapax.metadata" (list . "-gateway" "gateway") | nindent 2 }}
spec:
  replicas: {{ int .Values.gateway.replicas }}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {{- include "hapax.selector" (list . "gateway") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "hapax.podLabels" (list . "gateway") | nindent 8 }}
      annotations:
        checksum/gateway.toml: {{ include "hapax.gatewayFile" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "hapax.pod" . | nindent 6 }}
      {{- include "hapax.spread" (list . "gateway") | nindent 6 }}
      terminationGracePeriodSeconds: {{ int .Values.gateway.terminationGracePeriodSeconds }}
      containers:
        - name: gateway
          {{- include "hapax.container" . | nindent 10 }}
          args: [gateway, --config=/etc/hapax/config/gateway.toml]
          {{- with .Values.gateway.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: monitor, containerPort: 7441}
          readinessProbe:
            httpGet: {path: /readyz, port: monitor}
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: monitor}
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{- toYaml .Values.gateway.resources | nindent 12 }}
          volumeMounts:
            - {name: config, mountPath: /etc/hapax/config, readOnly: true}
            - {name: client, mountPath: /etc/hapax/client, readOnly: true}
      volumes:
        - name: config
          configMap:
            name: {{ include "hapax.name" . }}-gateway
        {{- include "hapax.clientVolume" (list . "gateway") | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata: {{- include "hapax.metadata" (list . "-gateway" "gateway") | nindent 2 }}
{{- $service := .Values.gateway.service | default dict }}
{{- $type := $service.type | default "ClusterIP" }}
  {{- with $service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $type }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: {{- include "hapax.selector" (list . "gateway") | nindent 4 }}
  ports:
    - {name: http, port: {{ $service.port | default 80 }}, targetPort: http}
{{- if ne $type "ClusterIP" }}
---
# The metrics need no credentials, so they stay inside the cluster.
apiVersion: v1
kind: Service
metadata: {{- include "hapax.metadata" (list . "-gateway-monitor" "gateway") | nindent 2 }}
spec:
  selector: {{- include "hapax.selector" (list . "gateway") | nindent 4 }}
  ports:
{{- end }}
    - {name: monitor, port: 7441, targetPort: monitor}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "hapax.metadata" (list . "-gateway" "gateway") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "hapax.selector" (list . "gateway") | nindent 6 }}
{{- end }}
