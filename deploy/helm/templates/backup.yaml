{{- if .Values.backup.enabled }}
{{- if not .Values.backup.claim }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{- include "hapax.metadata" (list . "-backups" "backup") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
spec: {{- include "hapax.claim" .Values.backup | nindent 2 }}
---
# Many storage classes make a volume only for its first pod, and `helm --wait` would wait until the first backup.
apiVersion: batch/v1
kind: Job
{{- $pod := print (include "hapax.pod" .) (include "hapax.container" .) (include "hapax.jobPodMetadata" (list . "bind")) }}
metadata: {{- include "hapax.metadata" (list . (printf "-bind-%s" (sha256sum $pod | trunc 8)) "bind") | nindent 2 }}
spec:
  template:
    metadata: {{- include "hapax.jobPodMetadata" (list . "bind") | nindent 6 }}
    spec:
      {{- include "hapax.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: bind
          {{- include "hapax.container" . | nindent 10 }}
          args: [--version]
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          volumeMounts:
            - {name: backups, mountPath: /backups}
      volumes:
        - name: backups
          persistentVolumeClaim:
            claimName: {{ include "hapax.name" . }}-backups
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "hapax.metadata" (list . "-backup" "backup") | nindent 2 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: {{ int .Values.backup.deadlineSeconds }}
      template:
        metadata: {{- include "hapax.jobPodMetadata" (list . "backup") | nindent 10 }}
        spec:
          {{- include "hapax.pod" . | nindent 10 }}
          restartPolicy: Never
          containers:
            {{- include "hapax.command" (list . "backup" "/backups" (printf "--keep=%d" (int .Values.backup.keep)) "--timeout=1m") | nindent 12 }}
                - {name: backups, mountPath: /backups}
          volumes:
            {{- include "hapax.clientVolume" (list . "backup") | nindent 12 }}
            - name: backups
              persistentVolumeClaim:
                claimName: {{ .Values.backup.claim | default (printf "%s-backups" (include "hapax.name" .)) | quote }}
{{- end }}
