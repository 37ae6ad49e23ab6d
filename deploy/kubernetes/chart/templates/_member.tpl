{{- /* SPDX-License-Identifier: Apache-2.0 */}}

{{- /* The spec of a member's pod, with the indentation of a pod template. Takes (list $ NAME). */}}
{{- define "strongroom.memberPod" }}
{{- $root := first . }}
{{- $values := $root.Values }}
{{- $name := last . }}
{{- $member := get $values.members $name }}
{{- $full := printf "%s-%s" $root.Release.Name $name }}
{{- $maintenance := eq ($member.state | default "") "maintenance" }}
{{- $restores := eq $name (include "strongroom.restorer" $root) }}
      {{- include "strongroom.pod" $root | nindent 6 }}
      {{- include "strongroom.serviceAccount" $root }}
      terminationGracePeriodSeconds: 60
      nodeSelector: {{- merge (dict $values.zoneLabel $member.zone) $values.nodeSelector | toYaml | nindent 8 }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "strongroom.memberLabels" $root | nindent 18 }}
      {{- if $restores }}
      initContainers:
        {{- include "strongroom.restoreContainer" . }}
      {{- end }}
      containers:
        - name: strongroom
          {{- include "strongroom.container" $root | nindent 10 }}
          {{- if $maintenance }}
          args: [sleep, 3650d]
          {{- include "strongroom.operator" $root | nindent 10 }}
          {{- else }}
          args:
            - sh
            - -c
            - |
              {{- $root.Files.Get "files/start.sh" | trim | nindent 14 }}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_UID, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}
          # The Service routes to a deleted pod until each Kubernetes node has updated its rules. Without this delay, a
          # client that has only the Service's address would meet a closed port.
          lifecycle:
            preStop: {exec: {command: [sleep, "5"]}}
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
            {{- if $values.webConsole.enabled }}
            - {name: web-console, containerPort: 2383}
            {{- end }}
          resources: {{- toYaml $values.resources | nindent 12 }}
          volumeMounts:
            {{- include "strongroom.memberMounts" $root }}
            {{- if $maintenance }}
            - {name: operator, mountPath: /etc/operator, readOnly: true}
            {{- end }}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $full }}-0}
        - name: config
          projected:
            defaultMode: 288 # 0440: the node rejects a world-readable key
            sources:
              - downwardAPI:
                  items:
                    - {path: {{ $full }}-0.yaml, fieldRef: {fieldPath: "metadata.annotations['strongroom/config']"}}
                    - {path: policy.yaml, fieldRef: {fieldPath: "metadata.annotations['strongroom/policy']"}}
                    {{- if $restores }}
                    - {path: restore.yaml, fieldRef: {fieldPath: "metadata.annotations['strongroom/restore']"}}
                    {{- end }}
              - secret: {name: {{ $full }}}
              - secret: {name: {{ $full }}-tls}
              - secret:
                  name: {{ $root.Release.Name }}-admission
                  optional: true
                  items: [{key: {{ $name }}.bootstrap, path: bootstrap}, {key: {{ $name }}.token, path: join.token}]
              {{- if and $values.webConsole.enabled $values.webConsole.certificateSecret }}
              - secret:
                  name: {{ $values.webConsole.certificateSecret | quote }}
                  items: [{key: tls.crt, path: console.crt}, {key: tls.key, path: console.key}]
              {{- end }}
        - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 64Mi}}
        {{- include "strongroom.backupVolume" $root }}
        {{- if $values.serviceAccountTokens }}
        {{- include "strongroom.apiVolume" $root | nindent 8 }}
        {{- end }}
        {{- if $maintenance }}
        {{- include "strongroom.operatorVolume" $root | nindent 8 }}
        {{- end }}
        {{- if $restores }}
        - name: recovery
          secret: {secretName: {{ $root.Release.Name }}-recovery, optional: true, defaultMode: 288}
        {{- end }}
        {{- range $values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}

{{- define "strongroom.memberMounts" }}
            - {name: data, mountPath: /var/lib/strongroom}
            - {name: config, mountPath: /etc/strongroom, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- include "strongroom.backupMount" . }}
            {{- if .Values.serviceAccountTokens }}
            - {name: kubernetes-api, mountPath: /etc/kubernetes-api, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
{{- end }}

{{- /* Only this container sees the recovery key. Takes (list $ NAME). */}}
{{- define "strongroom.restoreContainer" }}
{{- $root := first . }}
{{- $restore := $root.Values.restore }}
{{- $hosts := list }}
{{- range $other, $_ := omit (include "strongroom.members" $root | fromYaml) (last .) }}
  {{- $hosts = append $hosts (include "strongroom.host" (list $root $other)) }}
{{- end }}
        - name: restore
          {{- include "strongroom.container" $root | nindent 10 }}
          args:
            - sh
            - -c
            - |
              {{- $root.Files.Get "files/restore.sh" | trim | nindent 14 }}
            - restore
            - {{ contains "://" $restore.from | ternary "--from" "--target" }}
            - {{ quote $restore.from }}
            {{- with $restore.accept }}
            - --accept
            - {{ quote . }}
            {{- end }}
            {{- range $restore.options }}
            - {{ quote . }}
            {{- end }}
          env:
            - {name: RELEASE, value: {{ quote $root.Release.Name }}}
            - {name: HOSTS, value: {{ join " " $hosts | quote }}}
            - {name: SIGNED_BY, value: {{ quote $restore.signedBy }}}
          resources: {{- toYaml $root.Values.resources | nindent 12 }}
          volumeMounts:
            {{- include "strongroom.memberMounts" $root }}
            - {name: recovery, mountPath: /etc/recovery, readOnly: true}
{{- end }}
