{{- /* SPDX-License-Identifier: Apache-2.0 */}}

{{- define "strongroom.labels" -}}
app.kubernetes.io/name: strongroom
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "strongroom.memberLabels" -}}
{{ include "strongroom.labels" . }}
app.kubernetes.io/component: member
{{- end }}

{{- /* The members that are not removed. */}}
{{- define "strongroom.members" -}}
{{- range $name, $member := .Values.members }}
{{- if ne ($member.state | default "") "removed" }}
{{ dict $name $member | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{- /*
The member that restores the backup: the first one. Empty without the value restore.from. Also empty while a member is
in maintenance: its port is closed then, so restore.sh would conclude that it has no data.
*/}}
{{- define "strongroom.restorer" -}}
{{- $states := list }}
{{- range .Values.members }}{{ $states = append $states .state }}{{ end }}
{{- if and .Values.restore.from (not (has "maintenance" $states)) }}
{{- include "strongroom.members" . | fromYaml | keys | sortAlpha | first }}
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
{{- range $field, $value := pick .Values "imagePullSecrets" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "strongroom.container" -}}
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

{{- define "strongroom.apiVolume" -}}
- name: kubernetes-api
  projected:
    defaultMode: 288 # 0440
    sources:
      # Without an audience, the token is for the API server, and gives no access to Strongroom.
      - serviceAccountToken: {path: token, expirationSeconds: 3600}
      - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}

{{- /*
The parts of a pod that reaches the backup targets: a member or the CLI pod. Each is empty, or has the indentation of a pod template.
The sync job gets none, because it contacts no target.
*/}}
{{- define "strongroom.serviceAccount" }}
{{- if or .Values.serviceAccountName .Values.backupAccess.azureClientId .Values.backupAccess.googleServiceAccount }}
      serviceAccountName: {{ .Values.serviceAccountName | default .Release.Name | quote }}
{{- end }}
{{- end }}

{{- define "strongroom.backupLabels" }}
{{- if .Values.backupAccess.azureClientId }}
        azure.workload.identity/use: "true"
{{- end }}
{{- end }}

{{- define "strongroom.backupMount" }}
{{- if .Values.backupAccess.secretName }}
            - {name: backup-credentials, mountPath: /etc/backup-credentials, readOnly: true}
{{- end }}
{{- end }}

{{- define "strongroom.backupVolume" }}
{{- with .Values.backupAccess.secretName }}
        - name: backup-credentials
          secret: {secretName: {{ quote . }}, defaultMode: 288} # 0440
{{- end }}
{{- end }}
