{{- if .Values.upgrade.hooks }}
{{- $name := include "hapax.name" . }}
# Checks the new files before an upgrade. All pods share them, so with a mistake in one, no pod could start again.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "hapax.metadata" (list . "-check" "check") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  node.toml: | {{- include "hapax.nodeFile" . | trim | nindent 4 }}
  access.toml: | {{- include "hapax.accessFile" . | nindent 4 }}
  {{- $checks := dict "check" (list "server" "--config=/etc/hapax/security/node.toml" "--check-config") }}
  {{- if .Values.gateway.enabled }}
  gateway.toml: | {{- include "hapax.gatewayFile" . | nindent 4 }}
  {{- $_ := set $checks "check-gateway" (list "gateway" "--config=/etc/hapax/security/gateway.toml" "--dump-config") }}
  {{- end }}
{{- range $check, $arguments := $checks }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "hapax.metadata" (list $ (printf "-%s" $check) $check) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata: {{- include "hapax.jobPodMetadata" (list $ $check) | nindent 6 }}
    spec:
      {{- include "hapax.pod" $ | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "hapax.container" $ | nindent 10 }}
          args: {{ toJson $arguments }}
          {{- if eq $check "check-gateway" }}
          envFrom: {{- toYaml ($.Values.gateway.envFrom | default list) | nindent 12 }}
          {{- end }}
          env:
            - {name: HAPAX_NODE_NAME, value: {{ $name }}-0}
            # Any directory on a disk that could be written to; nothing is.
            - {name: HAPAX_NODE_DATA_DIR, value: /var/lib/hapax/data}
            {{- with $.Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 512Mi}
          volumeMounts:
            - {name: files, mountPath: /etc/hapax/security, readOnly: true}
            - {name: data, mountPath: /var/lib/hapax}
      volumes:
        - {name: data, emptyDir: {}}
        - name: files
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: {{ $name }}-node
              - configMap:
                  name: {{ $name }}-check
              {{- with include "hapax.authorities" $ }}{{ trim . | nindent 14 }}{{ end }}
{{- end }}
{{- end }}
