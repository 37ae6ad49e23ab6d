{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if .Values.sync.enabled }}
{{- $release := .Release.Name }}
{{- $founders := list }}
{{- $joiners := list }}
{{- $removed := list }}
{{- $forced := list }}
{{- $maintained := list }}
{{- $sets := list }}
{{- $pods := list }}
{{- range $name, $member := .Values.members }}
  {{- $sets = append $sets (printf "%s-%s" $release $name) }}
  {{- $pods = append $pods (printf "%s-%s-0" $release $name) }}
  {{- $state := $member.state | default "running" }}
  {{- if eq $state "removed" }}
    {{- $removed = append $removed $name }}
    {{- if $member.force }}
      {{- $forced = append $forced $name }}
    {{- end }}
  {{- else if eq $state "maintenance" }}
    {{- $maintained = append $maintained $name }}
  {{- else if $member.join }}
    {{- $joiners = append $joiners (printf "%s=%s" $name $member.zone) }}
  {{- else }}
    {{- $founders = append $founders $name }}
  {{- end }}
{{- end }}
# The job passes join tokens and the permission to bootstrap to the members through this Secret, and empties it afterward.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $release }}-admission
  namespace: {{ .Release.Namespace }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $release }}-sync
  namespace: {{ .Release.Namespace }}
automountServiceAccountToken: false
---
# The job can read no member's key, and can neither create a pod nor run a command in one.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $release }}-sync
  namespace: {{ .Release.Namespace }}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [get, delete], resourceNames: {{ toJson $pods }}}
  - {apiGroups: [""], resources: [pods/log], verbs: [get], resourceNames: {{ toJson $pods }}}
  - {apiGroups: [""], resources: [pods/eviction], verbs: [create], resourceNames: {{ toJson $pods }}}
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: {{ toJson $sets }}}
  - {apiGroups: [apps], resources: [statefulsets/scale], verbs: [patch], resourceNames: {{ toJson $sets }}}
  - {apiGroups: [""], resources: [configmaps], verbs: [get, delete], resourceNames: [{{ $release }}-bootstrap]}
  - {apiGroups: [""], resources: [secrets], verbs: [get, patch], resourceNames: [{{ $release }}-admission]}
  - {apiGroups: [""], resources: [secrets], verbs: [delete], resourceNames: [{{ $release }}-recovery]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $release }}-sync
  namespace: {{ .Release.Namespace }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $release }}-sync}
subjects:
  - {kind: ServiceAccount, name: {{ $release }}-sync, namespace: {{ .Release.Namespace }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $release }}-sync
  namespace: {{ .Release.Namespace }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
    # Argo CD would make it a PostSync hook, which waits for ready members. New members need the job to become ready.
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
spec:
  # A failure needs a person, but an evicted pod is replaced.
  backoffLimit: 0
  podFailurePolicy:
    rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}]
  template:
    metadata:
      labels: {{- include "strongroom.labels" . | nindent 8 }}
        app.kubernetes.io/component: sync
      annotations:
        strongroom/policy: {{ toYaml .Values.policy | quote }}
    spec:
      {{- include "strongroom.pod" . | nindent 6 }}
      serviceAccountName: {{ $release }}-sync
      restartPolicy: Never
      nodeSelector: {{ toJson .Values.nodeSelector }}
      containers:
        - name: sync
          {{- include "strongroom.container" . | nindent 10 }}
          args:
            - sh
            - -c
            - |
              {{- .Files.Get "files/sync.sh" | trim | nindent 14 }}
          {{- include "strongroom.operator" . | nindent 10 }}
            - {name: NAMESPACE, value: {{ .Release.Namespace | quote }}}
            - {name: RELEASE, value: {{ $release | quote }}}
            - {name: MEMBERS, value: {{ include "strongroom.members" . | fromYaml | keys | sortAlpha | join " " | quote }}}
            - {name: FOUNDERS, value: {{ join " " $founders | quote }}}
            - {name: JOINERS, value: {{ join " " $joiners | quote }}} # NAME=ZONE
            - {name: REMOVED, value: {{ join " " $removed | quote }}}
            - {name: FORCED, value: {{ join " " $forced | quote }}} # some of REMOVED
            - {name: IN_MAINTENANCE, value: {{ join " " $maintained | quote }}}
            - {name: RESTORER, value: {{ include "strongroom.restorer" . | quote }}}
            - {name: TIMEOUT, value: {{ .Values.sync.timeoutSeconds | int | quote }}}
            - {name: IGNORED_FINDINGS, value: {{ join " " .Values.sync.ignoredFindings | quote }}}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: operator, mountPath: /etc/operator, readOnly: true}
            - {name: policy, mountPath: /etc/policy, readOnly: true}
            - {name: kubernetes-api, mountPath: /var/run/kubernetes, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        {{- include "strongroom.operatorVolume" . | nindent 8 }}
        {{- include "strongroom.apiVolume" . | nindent 8 }}
        - name: policy
          downwardAPI:
            items: [{path: policy.yaml, fieldRef: {fieldPath: "metadata.annotations['strongroom/policy']"}}]
        - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 64Mi}}
{{- end }}
