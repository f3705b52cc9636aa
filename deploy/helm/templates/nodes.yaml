{{- $name := include "hapax.name" . }}
{{- if eq (int .Values.replicas) 2 }}{{ fail "replicas must be 1, or 3 and more: two nodes survive no more failures than one" }}{{ end }}
{{- /* Under another name, the nodes would get new, empty volumes. */}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- if and (eq (dig "metadata" "labels" "app.kubernetes.io/instance" "" .) $.Release.Name) (dig "metadata" "annotations" "hapax/cluster-id" "" . | eq (include "hapax.id" $)) (ne .metadata.name $name) }}
{{- fail (printf "fullnameOverride is fixed at the installation: the nodes are named %s, not %s" .metadata.name $name) }}
{{- end }}
{{- end }}
{{- $fixed := dict "hapax/cluster-id" (include "hapax.id" .) "hapax/shards" (toString (int .Values.shards)) }}
{{- range $key, $value := $fixed }}
{{- $before := dig "metadata" "annotations" $key $value (lookup "apps/v1" "StatefulSet" $.Release.Namespace $name) }}
{{- if ne $before $value }}
{{- fail (printf "clusterId and shards are fixed when a cluster is founded: %s is %s, not %s. To get more shards, run `hapax cluster set --shards`" $key $before $value) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "hapax.metadata" (list . "" "node") | nindent 2 }}
data:
  node.toml: | {{- include "hapax.nodeFile" . | trim | nindent 4 }}
  access.toml: | {{- include "hapax.accessFile" . | nindent 4 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "hapax.metadata" (list . "" "node") | nindent 2 }}
  annotations: {{- toYaml $fixed | nindent 4 }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # No pod is ready before the others run.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int .Values.upgrade.minReadySeconds }}
  selector:
    matchLabels: {{- include "hapax.selector" (list . "node") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "hapax.podLabels" (list . "node") | nindent 8 }}
      annotations:
        # A node reads this file only at the start. Certificates and roles it reloads.
        checksum/node.toml: {{ include "hapax.nodeFile" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "hapax.pod" . | nindent 6 }}
      {{- include "hapax.spread" (list . "node") | nindent 6 }}
      {{- with include "hapax.nodeAffinity" . | fromYaml }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      terminationGracePeriodSeconds: 60
      containers:
        - name: hapax
          {{- include "hapax.container" . | nindent 10 }}
          args:
            - server
            - --config=/etc/hapax/config/node.toml
            # Overrides HAPAX_SECURITY_DIR, which is there for `kubectl exec POD -- hapax status`.
            - --set=security.dir=/etc/hapax/security
          env:
            - name: HAPAX_NODE_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # Kubernetes 1.35 and later copy this label from the machine.
            - name: HAPAX_NODE_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - {name: HAPAX_NODE_DATA_DIR, value: /var/lib/hapax/data}
            - {name: HAPAX_NODE_CLIENT_LISTEN, value: "{{ include "hapax.listen" $ }}:7401"}
            - {name: HAPAX_NODE_PEER_LISTEN, value: "{{ include "hapax.listen" $ }}:7411"}
            - {name: HAPAX_HTTP_LISTEN, value: "{{ include "hapax.listen" $ }}:7421"}
            - {name: HAPAX_API_LISTEN, value: "{{ include "hapax.listen" $ }}:7431"}
            {{- include "hapax.clientEnv" . | nindent 12 }}
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: client, containerPort: 7401}
            - {name: peer, containerPort: 7411}
            - {name: monitor, containerPort: 7421}
            - {name: api, containerPort: 7431}
            {{- if .Values.region.name }}
            - {name: region, containerPort: 7440}
            {{- end }}
          # Paces rolling updates and evictions. It does not steer traffic: see the Services.
          readinessProbe:
            httpGet: {path: /readyz, port: monitor, scheme: HTTPS}
            {{- if semverCompare "<1.34.0-0" .Capabilities.KubeVersion.Version }}
            # These versions ignore minReadySeconds when they update parallel pods.
            initialDelaySeconds: {{ int .Values.upgrade.minReadySeconds }}
            {{- end }}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # Never /readyz: a restart does not bring back a missing majority.
          livenessProbe:
            httpGet: {path: /healthz, port: monitor, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/hapax}
            - {name: config, mountPath: /etc/hapax/config, readOnly: true}
            - {name: security, mountPath: /etc/hapax/security, readOnly: true}
            - {name: client, mountPath: /etc/hapax/client, readOnly: true}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap:
            name: {{ $name }}
            items: [{key: node.toml, path: node.toml}]
        - name: security
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: {{ $name }}-node
              - configMap:
                  name: {{ $name }}
                  items: [{key: access.toml, path: access.toml}]
              {{- with include "hapax.authorities" . }}{{ trim . | nindent 14 }}{{ end }}
        {{- include "hapax.clientVolume" (list . "admin") | nindent 8 }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec: {{- include "hapax.claim" .Values.storage | nindent 8 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "hapax.metadata" (list . "" "node") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "hapax.selector" (list . "node") | nindent 6 }}
