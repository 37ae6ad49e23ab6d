{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- with $issuer := .Values.certManager.issuerRef }}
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
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $.Release.Name }}-{{ $name }}
  namespace: {{ $.Release.Namespace }}
spec:
  secretName: {{ $.Release.Name }}-{{ $name }}-tls
  issuerRef: {{ toJson $issuer }}
  commonName: {{ $name | quote }}
  dnsNames:
    - {{ $name | quote }}
    - {{ include "strongroom.host" (list $ $name) }}
    - {{ $.Release.Name }}.{{ $.Release.Namespace }}.svc
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  duration: 2160h
  renewBefore: 1080h # before the node warns, at 30 days
{{- end }}
{{- end }}
