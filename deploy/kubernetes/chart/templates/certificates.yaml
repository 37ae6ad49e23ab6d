{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- with $issuer := .Values.certManager.issuerRef }}
{{- range dig "cluster" "public_keys" list $.Values.policy }}
  {{- if hasPrefix "root=" . }}
    {{- fail "certManager: remove root from policy.cluster.public_keys, because cert-manager gives it other keys" }}
  {{- end }}
{{- end }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $.Release.Name }}-operator
  namespace: {{ $.Release.Namespace }}
spec:
  secretName: {{ $.Release.Name }}-operator
  issuerRef: {{ toJson $issuer }}
  commonName: root
  usages: [digital signature, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
{{- range $name, $member := include "strongroom.members" $ | fromYaml }}
{{- /* The name by the first rule of peer.certificate_names that applies to this member, as in `cluster init`. */}}
{{- $identity := $name }}
{{- range dig "peer" "certificate_names" list $.Values.config | reverse }}
  {{- if contains "{name}" . }}
    {{- $identity = replace "{name}" $name . }}
  {{- else if hasPrefix (printf "%s=" $name) . }}
    {{- $identity = trimPrefix (printf "%s=" $name) . }}
  {{- end }}
{{- end }}
{{- $isUri := contains "://" $identity }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $.Release.Name }}-{{ $name }}
  namespace: {{ $.Release.Namespace }}
spec:
  secretName: {{ $.Release.Name }}-{{ $name }}-tls
  issuerRef: {{ toJson $issuer }}
  commonName: {{ or $isUri (gt (len $identity) 64) | ternary $name $identity | quote }}
  {{- if $isUri }}
  uris: [{{ quote $identity }}]
  {{- end }}
  dnsNames:
    {{- if not $isUri }}
    - {{ quote $identity }}
    {{- end }}
    - {{ include "strongroom.host" (list $ $name) }}
    - {{ $.Release.Name }}.{{ $.Release.Namespace }}.svc
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  duration: 2160h
  renewBefore: 1080h # before the node warns, at 30 days
{{- end }}
{{- end }}
