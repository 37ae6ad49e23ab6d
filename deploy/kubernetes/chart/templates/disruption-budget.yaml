{{- /* SPDX-License-Identifier: Apache-2.0 */}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
spec:
  # All but one. maxUnavailable would overlook a StatefulSet whose only pod is gone.
  minAvailable: {{ sub (include "strongroom.members" . | fromYaml | len) 1 }}
  selector:
    matchLabels: {{- include "strongroom.memberLabels" . | nindent 6 }}
