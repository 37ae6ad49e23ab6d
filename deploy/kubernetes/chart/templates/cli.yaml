{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if .Values.cli }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-cli
  namespace: {{ .Release.Namespace }}
spec:
  selector:
    matchLabels: {{- include "strongroom.labels" . | nindent 6 }}
      app.kubernetes.io/component: cli
  template:
    metadata:
      labels: {{- include "strongroom.labels" . | nindent 8 }}
        app.kubernetes.io/component: cli
        {{- include "strongroom.backupLabels" . }}
    spec:
      {{- include "strongroom.pod" . | nindent 6 }}
      {{- include "strongroom.serviceAccount" . }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      containers:
        - name: strongroom
          {{- include "strongroom.container" . | nindent 10 }}
          args: [sleep, 3650d]
          {{- include "strongroom.operator" . | nindent 10 }}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: operator, mountPath: /etc/operator, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- include "strongroom.backupMount" . }}
      volumes:
        {{- include "strongroom.operatorVolume" . | nindent 8 }}
        - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 64Mi}}
        {{- include "strongroom.backupVolume" . }}
{{- end }}
