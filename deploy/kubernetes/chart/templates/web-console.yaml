{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if .Values.webConsole.enabled }}
{{- $service := .Values.webConsole.service | default dict }}
# A separate Service, so that exposing it does not expose the client port.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-web-console
  namespace: {{ .Release.Namespace }}
  labels: {{- include "strongroom.labels" . | nindent 4 }}
  {{- with $service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ $service.type | default "ClusterIP" }}
  selector: {{- include "strongroom.memberLabels" . | nindent 4 }}
  ports:
    - {name: web-console, port: {{ $service.port | default 2383 }}, targetPort: web-console}
{{- end }}
