{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- $names := list }}
{{- range $name, $member := .Values.members }}
  {{- if not $member.join }}
    {{- $names = append $names $name }}
  {{- end }}
{{- end }}
{{- $now := join "," $names }}
{{- /* The chart of 0.9.0 has the names in the ConfigMap of config.yaml. `helm template` can look up neither. */}}
{{- $before := lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-founders")
      | default (lookup "v1" "ConfigMap" .Release.Namespace .Release.Name) | dig "data" "founders" $now }}
{{- if ne $before $now }}
  {{- fail (printf "members: those without join must stay %s. A new one needs join: true, an old one state: removed" $before) }}
{{- end }}
# An initial member cannot start once these names have changed. The API server rejects such a change, so the sync fails.
# An earlier sync wave would protect the StatefulSets too. But with waves, Argo CD waits for every member to be ready,
# even after the job has failed, and so would never start the sync that repairs the cluster.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-founders
  namespace: {{ .Release.Namespace }}
immutable: true
data:
  founders: {{ $now | quote }}
