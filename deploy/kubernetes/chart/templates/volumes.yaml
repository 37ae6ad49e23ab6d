{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- /* These are not volumeClaimTemplates, whose size cannot change (decision 0482). */}}
{{- range $name, $member := include "strongroom.members" . | fromYaml }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $.Release.Name }}-{{ $name }}-0
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "strongroom.memberLabels" $ | nindent 4 }}
    strongroom-member: {{ $name | quote }}
  annotations:
    # Only a person deletes a volume.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  accessModes: [ReadWriteOnce]
  {{- with $.Values.storage.className }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: {storage: {{ $.Values.storage.size }}}
{{- end }}
