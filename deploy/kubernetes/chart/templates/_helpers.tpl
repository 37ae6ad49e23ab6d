{{- /* SPDX-License-Identifier: Apache-2.0 */}}

{{- define "strongroom.labels" -}}
app.kubernetes.io/name: strongroom
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "strongroom.memberLabels" -}}
{{ include "strongroom.labels" . }}
app.kubernetes.io/component: member
{{- end }}

{{- /* The members that have a pod. */}}
{{- define "strongroom.members" -}}
{{- range $name, $member := .Values.members }}
{{- if ne ($member.state | default "") "removed" }}
{{ dict $name $member | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The DNS name of a member. Takes (list $ NAME). */}}
{{- define "strongroom.host" -}}
{{- $release := (first .).Release -}}
{{ $release.Name }}-{{ last . }}-0.{{ $release.Name }}-members.{{ $release.Namespace }}.svc
{{- end }}

{{- /* What all pods have in common. */}}
{{- define "strongroom.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  # Otherwise each mount makes all files group-accessible, and the node rejects its join token.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- range $field, $value := pick .Values "imagePullSecrets" "tolerations" "priorityClassName" "serviceAccountName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "strongroom.container" -}}
name: strongroom
image: {{ .Values.image | quote }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- /* The environment of a container that runs an administrator's commands, and its volume. */}}
{{- define "strongroom.operator" -}}
{{- $urls := list }}
{{- range $name, $member := include "strongroom.members" . | fromYaml }}
{{- $urls = append $urls (printf "%s:2379" (include "strongroom.host" (list $ $name))) }}
{{- end -}}
workingDir: /tmp
env:
  - {name: STRONGROOM_ENDPOINTS, value: {{ join "," $urls | quote }}}
  - {name: STRONGROOM_CACERT, value: /etc/operator/ca.crt}
  - {name: STRONGROOM_CERT, value: /etc/operator/tls.crt}
  - {name: STRONGROOM_KEY, value: /etc/operator/tls.key}
{{- end }}

{{- define "strongroom.operatorVolume" -}}
- name: operator
  secret: {secretName: {{ .Release.Name }}-operator, defaultMode: 288} # 0440
{{- end }}

{{- /*
The parts of a pod that reaches the backup targets: a member or the console. Each is empty, or has the indentation of a pod template.
The policy hook gets none. It contacts no target, and runs before an upgrade creates the service account.
*/}}
{{- define "strongroom.backupAccount" }}
{{- if and (not .Values.serviceAccountName) (or (.Values.backupAccess).azureClientId (.Values.backupAccess).googleServiceAccount) }}
      serviceAccountName: {{ .Release.Name | quote }}
{{- end }}
{{- end }}

{{- define "strongroom.backupLabels" }}
{{- if (.Values.backupAccess).azureClientId }}
        azure.workload.identity/use: "true"
{{- end }}
{{- end }}

{{- define "strongroom.backupMount" }}
{{- if (.Values.backupAccess).secretName }}
            - {name: backup-credentials, mountPath: /etc/backup-credentials, readOnly: true}
{{- end }}
{{- end }}

{{- define "strongroom.backupVolume" }}
{{- with (.Values.backupAccess).secretName }}
        - name: backup-credentials
          secret: {secretName: {{ quote . }}, defaultMode: 288} # 0440
{{- end }}
{{- end }}
