{{- /* SPDX-License-Identifier: Apache-2.0 */}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
  annotations:
    # Argo CD does not compare hooks, so a value that only the sync job reads would otherwise start no sync.
    strongroom/job-revision: {{ list .Values.members .Values.sync | toJson | sha256sum | quote }}
data:
  # For an administrator who applies the policy without the sync job.
  policy.yaml: |
    {{- toYaml .Values.policy | nindent 4 }}
