{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- $names := include "strongroom.members" . | fromYaml | keys | sortAlpha }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
spec:
  # All but one. maxUnavailable would overlook a StatefulSet whose only pod is gone.
  minAvailable: {{ sub (len $names) 1 }}
  selector:
    matchLabels: {{- include "strongroom.memberLabels" . | nindent 6 }}
    matchExpressions: [{key: strongroom-member, operator: In, values: {{ toJson $names }}}]
---
# A member that the values remove, or lack, votes until the cluster has agreed to its removal, which may be never.
# In the first budget, each such pod would allow one more eviction.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}-leaving
  namespace: {{ .Release.Namespace }}
spec:
  minAvailable: 100%
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "strongroom.memberLabels" . | nindent 6 }}
    matchExpressions: [{key: strongroom-member, operator: NotIn, values: {{ toJson $names }}}]
