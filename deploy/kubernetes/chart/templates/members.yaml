{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- range $name, $member := include "strongroom.members" . | fromYaml }}
{{- $full := printf "%s-%s" $.Release.Name $name }}
{{- $maintenance := eq ($member.state | default "") "maintenance" }}
{{- if gt (len $full) 52 }}
  {{- fail (printf "members: %s is longer than the 52 characters of a StatefulSet's name" $full) }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $full }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "strongroom.memberLabels" $ | nindent 4 }}
spec:
  replicas: 1
  serviceName: {{ $.Release.Name }}-members
  # Otherwise a change restarts all members at once. deploy/kubernetes/roll restarts one at a time.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {{- include "strongroom.memberLabels" $ | nindent 6 }}
      strongroom-member: {{ $name | quote }}
  template:
    metadata:
      labels: {{- include "strongroom.memberLabels" $ | nindent 8 }}
        strongroom-member: {{ $name | quote }}
        {{- include "strongroom.backupLabels" $ }}
      {{- with $.Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "strongroom.pod" $ | nindent 6 }}
      {{- include "strongroom.backupAccount" $ }}
      terminationGracePeriodSeconds: 60
      nodeSelector: {{- merge (dict $.Values.zoneLabel $member.zone) $.Values.nodeSelector | toYaml | nindent 8 }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "strongroom.memberLabels" $ | nindent 18 }}
      containers:
        - {{ include "strongroom.container" $ | indent 10 | trim }}
          {{- if $maintenance }}
          args: [sleep, 3650d]
          {{- include "strongroom.operator" $ | nindent 10 }}
          {{- else }}
          # Only the first pod finds this file. A second one would be a clone of the member.
          args: [strongroomd, --config, /etc/strongroom/$(POD).yaml]
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          # A day: the port stays closed while a node joins, checks its data, or waits for space.
          startupProbe:
            httpGet: {scheme: HTTPS, port: admin, path: /livez}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 43200
          # Five minutes: it also closes while a node installs a snapshot.
          livenessProbe:
            httpGet: {scheme: HTTPS, port: admin, path: /livez}
            timeoutSeconds: 5
            failureThreshold: 30
          {{- end }}
          readinessProbe:
            httpGet: {scheme: HTTPS, port: admin, path: "/readyz?voter=true"}
            periodSeconds: 3
            timeoutSeconds: 3
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: admin, containerPort: 2381}
            {{- if ($.Values.webConsole).enabled }}
            - {name: web-console, containerPort: 2383}
            {{- end }}
          resources: {{- toYaml $.Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/strongroom}
            - {name: config, mountPath: /etc/strongroom, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- include "strongroom.backupMount" $ }}
            {{- if $.Values.serviceAccountTokens }}
            - {name: kubernetes-api, mountPath: /etc/kubernetes-api, readOnly: true}
            {{- end }}
            {{- if $maintenance }}
            - {name: operator, mountPath: /etc/operator, readOnly: true}
            {{- end }}
            {{- range $.Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: config
          projected:
            defaultMode: 288 # 0440: the node rejects a world-readable key
            sources:
              - configMap:
                  name: {{ $.Release.Name }}
                  items: [{key: {{ $name }}.yaml, path: {{ $full }}-0.yaml}, {key: policy.yaml, path: policy.yaml}]
              - secret: {name: {{ $full }}}
              - secret: {name: {{ $full }}-tls}
              {{- if and ($.Values.webConsole).enabled ($.Values.webConsole).certificateSecret }}
              - secret:
                  name: {{ $.Values.webConsole.certificateSecret | quote }}
                  items: [{key: tls.crt, path: console.crt}, {key: tls.key, path: console.key}]
              {{- end }}
        - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 64Mi}}
        {{- include "strongroom.backupVolume" $ }}
        {{- if $.Values.serviceAccountTokens }}
        - name: kubernetes-api
          projected:
            defaultMode: 288
            sources:
              # Without an audience, the token is for the API server, and gives no access to Strongroom.
              - serviceAccountToken: {path: token, expirationSeconds: 3600}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
        {{- end }}
        {{- if $maintenance }}
        {{- include "strongroom.operatorVolume" $ | nindent 8 }}
        {{- end }}
        {{- range $.Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $.Values.storage.size }}}
{{- end }}
