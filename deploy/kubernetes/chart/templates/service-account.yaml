{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if and (include "strongroom.serviceAccount" .) (not .Values.serviceAccountName) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
  annotations:
    {{- with .Values.backupAccess.azureClientId }}
    azure.workload.identity/client-id: {{ quote . }}
    {{- end }}
    {{- with .Values.backupAccess.googleServiceAccount }}
    iam.gke.io/gcp-service-account: {{ quote . }}
    {{- end }}
automountServiceAccountToken: false
{{- end }}
