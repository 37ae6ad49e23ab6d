{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if .Values.console }}
# Applies the value policy. It runs before the upgrade, so that a rejected policy never reaches the
# ConfigMap, where it would keep the members from starting.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-policy
  namespace: {{ .Release.Namespace }}
  annotations:
    helm.sh/hook: pre-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240 # Helm waits for 300
  template:
    metadata:
      labels: {{- include "strongroom.labels" . | nindent 8 }}
        app.kubernetes.io/component: policy
      annotations:
        policy: {{ toYaml .Values.policy | quote }}
    spec:
      {{- include "strongroom.pod" . | nindent 6 }}
      restartPolicy: Never
      nodeSelector: {{ toJson .Values.nodeSelector }}
      containers:
        - {{ include "strongroom.container" . | indent 10 | trim }}
          args: [strongroom, policy, apply, /etc/policy/policy.yaml, --timeout, "60"]
          {{- include "strongroom.operator" . | nindent 10 }}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: operator, mountPath: /etc/operator, readOnly: true}
            - {name: policy, mountPath: /etc/policy, readOnly: true}
      volumes:
        {{- include "strongroom.operatorVolume" . | nindent 8 }}
        - name: policy
          downwardAPI:
            items: [{path: policy.yaml, fieldRef: {fieldPath: "metadata.annotations['policy']"}}]
{{- end }}
