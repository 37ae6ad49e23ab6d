{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if .Values.console }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-console
  namespace: {{ .Release.Namespace }}
spec:
  selector:
    matchLabels: {{- include "strongroom.labels" . | nindent 6 }}
      app.kubernetes.io/component: console
  template:
    metadata:
      labels: {{- include "strongroom.labels" . | nindent 8 }}
        app.kubernetes.io/component: console
        {{- include "strongroom.backupLabels" . }}
    spec:
      {{- include "strongroom.pod" . | nindent 6 }}
      {{- include "strongroom.backupAccount" . }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      containers:
        - {{ include "strongroom.container" . | indent 10 | trim }}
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
