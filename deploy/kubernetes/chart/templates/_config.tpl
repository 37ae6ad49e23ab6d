{{- /* SPDX-License-Identifier: Apache-2.0 */}}

{{- /* An entry of cluster.members. Takes (list $ NAME). */}}
{{- define "strongroom.entry" -}}
{{- $host := include "strongroom.host" . -}}
name: {{ last . | quote }}
zone: {{ (get (first .).Values.members (last .)).zone | quote }}
peer_address: {{ $host }}:2380
client_urls: ["https://{{ $host }}:2379"]
{{- end }}

{{- /* The part of the configuration that all members share. */}}
{{- define "strongroom.settings" }}
{{- $settings := deepCopy .Values.config }}
{{- if .Values.serviceAccountTokens }}
  {{- if not (dig "auth" "issuers" list .Values.policy) }}
    {{- fail "serviceAccountTokens: needs an entry in policy.auth.issuers: see docs/operations/kubernetes.md" }}
  {{- end }}
  {{- $server := dict "url" "https://kubernetes.default.svc/" "token_file" "/etc/kubernetes-api/token"
        "ca_file" "/etc/kubernetes-api/ca.crt" }}
  {{- $_ := set $settings "identity_providers" (append ($settings.identity_providers | default list) $server) }}
{{- end }}
{{- mergeOverwrite (include "strongroom.files" . | fromYaml | deepCopy) $settings | toYaml }}
{{- end }}

{{- define "strongroom.files" }}
# The volume's root directory is owned by root and may contain lost+found.
data_dir: /var/lib/strongroom/data
cluster:
  name: {{ .Release.Name | quote }}
  initial_policy: /etc/strongroom/policy.yaml
encryption:
  master_key: {file: /etc/strongroom/master.key}
client:
  tls: &tls {certificate: /etc/strongroom/tls.crt, private_key: /etc/strongroom/tls.key, ca: /etc/strongroom/ca.crt}
peer:
  tls: *tls
admin:
  tls: {<<: *tls, ca: /etc/strongroom/monitoring-ca.crt}
  unauthenticated_probes: true
{{- if .Values.webConsole.enabled }}
console:
  listen: 0.0.0.0:2383
  {{- with .Values.webConsole.urls }}
  urls: {{ toJson . }}
  {{- end }}
  {{- if .Values.webConsole.certificateSecret }}
  certificate: /etc/strongroom/console.crt
  private_key: /etc/strongroom/console.key
  {{- end }}
{{- end }}
{{- end }}

{{- /* The configuration of a member. Takes (list $ NAME). */}}
{{- define "strongroom.config" }}
{{- $root := first . }}
{{- $name := last . }}
{{- $entries := list }}
{{- $cluster := dict }}
{{- if (get $root.Values.members $name).join }}
  {{- $entries = list (include "strongroom.entry" . | fromYaml) }}
  {{- $peers := list }}
  {{- range $other, $_ := omit (include "strongroom.members" $root | fromYaml) $name }}
    {{- $peers = append $peers (printf "%s:2380" (include "strongroom.host" (list $root $other))) }}
  {{- end }}
  {{- $_ := set $cluster "join" (dict "peers" $peers "token_file" "/etc/strongroom/join.token") }}
{{- else }}
  {{- range $other, $member := $root.Values.members }}
    {{- if not $member.join }}
      {{- $entries = append $entries (include "strongroom.entry" (list $root $other) | fromYaml) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $_ := set $cluster "members" $entries }}
{{- mergeOverwrite (dict "name" $name "cluster" $cluster) (include "strongroom.settings" $root | fromYaml) | toYaml }}
{{- end }}

{{- /* The configuration for a restore, which reserves a slot for each member that it lists. Takes (list $ NAME). */}}
{{- define "strongroom.restoreConfig" }}
{{- $root := first . }}
{{- $entries := list }}
{{- range $name, $_ := include "strongroom.members" $root | fromYaml }}
  {{- $entries = append $entries (include "strongroom.entry" (list $root $name) | fromYaml) }}
{{- end }}
{{- mergeOverwrite (dict "name" (last .) "cluster" (dict "members" $entries)) (include "strongroom.settings" $root | fromYaml) | toYaml }}
{{- end }}
