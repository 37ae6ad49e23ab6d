{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- range $name, $member := .Values.members }}
{{- $full := printf "%s-%s" $.Release.Name $name }}
{{- $isRemoved := eq ($member.state | default "") "removed" }}
{{- if gt (len $full) 52 }}
  {{- fail (printf "members: %s is longer than the 52 characters of a StatefulSet's name" $full) }}
{{- end }}
{{- if or (not $isRemoved) $.Values.sync.enabled }}
{{- $spec := include "strongroom.memberPod" (list $ $name) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $full }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "strongroom.memberLabels" $ | nindent 4 }}
  {{- if $member.join }}
  annotations:
    # Older values lack this member. A rollback would otherwise stop it while it votes, before the sync job can object.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  {{- end }}
spec:
  {{- /* The sync job scales a removed member to 0, but only once the cluster has agreed. */}}
  {{- if not $isRemoved }}
  replicas: 1
  {{- end }}
  serviceName: {{ $.Release.Name }}-members
  # Otherwise a change restarts all members at once. The sync job restarts one at a time.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {{- include "strongroom.memberLabels" $ | nindent 6 }}
      strongroom-member: {{ $name | quote }}
  template:
    metadata:
      labels: {{- include "strongroom.memberLabels" $ | nindent 8 }}
        strongroom-member: {{ $name | quote }}
        {{- include "strongroom.backupLabels" $ }}
      annotations:
        {{- with $.Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        # A change of this hash restarts the member. It omits the policy and the other members, which only a new node reads.
        strongroom/revision: {{ list $spec (include "strongroom.settings" $) $.Values.podAnnotations $.Values.backupAccess | toJson | sha256sum | quote }}
        # The files are part of the pod, so that a running member never sees those of a later image, or invalid ones.
        strongroom/config: |
          {{- include "strongroom.config" (list $ $name) | nindent 10 }}
        strongroom/policy: |
          {{- toYaml $.Values.policy | nindent 10 }}
        {{- if eq $name (include "strongroom.restorer" $) }}
        strongroom/restore: |
          {{- include "strongroom.restoreConfig" (list $ $name) | nindent 10 }}
        {{- end }}
    spec:
      {{- $spec }}
{{- end }}
{{- end }}
