apiVersion: v1
kind: Pod
metadata: {{- include "hapax.metadata" (list . "-doctor" "doctor") | nindent 2 }}
    {{- with .Values.podLabels }}{{ toYaml . | nindent 4 }}{{ end }}
  annotations:
    {{- with .Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
    helm.sh/hook: test
spec: {{- include "hapax.adminPod" (list . "doctor") | nindent 2 }}
