{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
spec:
  podSelector:
    matchLabels: {{- include "strongroom.memberLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 2380}]
      from:
        - podSelector:
            matchLabels: {{- include "strongroom.memberLabels" . | nindent 14 }}
    - ports: [{port: 2379}]
      from:
        - podSelector:
            matchLabels: {{- include "strongroom.labels" . | nindent 14 }}
        {{- with .Values.networkPolicy.clients }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- if and .Values.webConsole.enabled .Values.networkPolicy.webConsole }}
    - ports: [{port: 2383}]
      from: {{- toYaml .Values.networkPolicy.webConsole | nindent 8 }}
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - ports: [{port: 2381}]
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
