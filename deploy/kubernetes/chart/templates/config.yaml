{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- $present := include "strongroom.members" . | fromYaml }}
{{- $entries := dict }}
{{- $founders := list }}
{{- $names := list }}
{{- range $name, $member := .Values.members }}
  {{- $host := include "strongroom.host" (list $ $name) }}
  {{- $entry := dict "name" $name "zone" $member.zone "peer_address" (printf "%s:2380" $host)
        "client_urls" (list (printf "https://%s:2379" $host)) }}
  {{- $_ := set $entries $name $entry }}
  {{- if not $member.join }}
    {{- $founders = append $founders $entry }}
    {{- $names = append $names $name }}
  {{- end }}
{{- end }}
{{- $now := join "," $names }}
{{- $before := lookup "v1" "ConfigMap" .Release.Namespace .Release.Name | dig "data" "founders" $now }}
{{- if ne $before $now }}
  {{- fail (printf "members: those without join must stay %s. A new one needs join: true, an old one state: removed" $before) }}
{{- end }}
{{- $settings := deepCopy .Values.config }}
{{- if .Values.serviceAccountTokens }}
  {{- /* A member of 0.9.0 does not start with identity_providers. With an issuer, the policy hook fails first. */}}
  {{- if not (dig "auth" "issuers" list .Values.policy) }}
    {{- fail "serviceAccountTokens: needs an entry in policy.auth.issuers: see docs/operations/kubernetes.md" }}
  {{- end }}
  {{- $server := dict "url" "https://kubernetes.default.svc/" "token_file" "/etc/kubernetes-api/token"
        "ca_file" "/etc/kubernetes-api/ca.crt" }}
  {{- $_ := set $settings "identity_providers" (append ($settings.identity_providers | default list) $server) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
data:
  founders: {{ $now | quote }}
  policy.yaml: |
    {{- toYaml .Values.policy | nindent 4 }}
{{- range $name, $member := $present }}
  {{- $cluster := dict "name" $.Release.Name "members" $founders "initial_policy" "/etc/strongroom/policy.yaml" }}
  {{- if $member.join }}
    {{- $peers := list }}
    {{- range $other, $_ := omit $present $name }}
      {{- $peers = append $peers (get $entries $other).peer_address }}
    {{- end }}
    {{- $_ := set $cluster "members" (list (get $entries $name)) }}
    {{- $_ = set $cluster "join" (dict "peers" $peers "token_file" "/etc/strongroom/token") }}
  {{- end }}
  {{- $config := include "strongroom.files" $ | fromYaml | merge (dict "name" $name "cluster" $cluster) }}
  {{ $name }}.yaml: |
    {{- mergeOverwrite (deepCopy $config) (deepCopy $settings) | toYaml | nindent 4 }}
{{- end }}

{{- define "strongroom.files" }}
# The volume's root directory is owned by root and may contain lost+found.
data_dir: /var/lib/strongroom/data
encryption:
  master_key: {file: /etc/strongroom/master.key}
client:
  tls: &tls {certificate: /etc/strongroom/tls.crt, private_key: /etc/strongroom/tls.key, ca: /etc/strongroom/ca.crt}
peer:
  tls: *tls
admin:
  tls: {<<: *tls, ca: /etc/strongroom/monitoring-ca.crt}
  unauthenticated_probes: true
{{- if (.Values.webConsole).enabled }}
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
