{{- /* SPDX-License-Identifier: Apache-2.0 */}}
# The client Service, which routes to ready members.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "strongroom.labels" . | nindent 4 }}
spec:
  selector: {{- include "strongroom.memberLabels" . | nindent 4 }}
  ports:
    - {name: client, port: 2379}
---
# A DNS name for each member. Members must reach each other before they become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-members
  namespace: {{ .Release.Namespace }}
  labels: {{- include "strongroom.memberLabels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "strongroom.memberLabels" . | nindent 4 }}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
    - {name: admin, port: 2381}
