# SPDX-License-Identifier: Apache-2.0
# Generated from the chart by deploy/kubernetes/render. See docs/operations/kubernetes.md.
---
# Source: strongroom/templates/network-policy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: records
  namespace: strongroom
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: strongroom
      app.kubernetes.io/instance: "records"
      app.kubernetes.io/component: member
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 2380}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: strongroom
              app.kubernetes.io/instance: "records"
              app.kubernetes.io/component: member
    - ports: [{port: 2379}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: strongroom
              app.kubernetes.io/instance: "records"
        - podSelector:
            matchLabels:
              strongroom-client: "true"
    - ports: [{port: 2381}]
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
---
# Source: strongroom/templates/disruption-budget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: records
  namespace: strongroom
spec:
  # All but one. maxUnavailable would overlook a StatefulSet whose only pod is gone.
  minAvailable: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: strongroom
      app.kubernetes.io/instance: "records"
      app.kubernetes.io/component: member
---
# Source: strongroom/templates/config.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: records
  namespace: strongroom
data:
  founders: "n1,n2,n3"
  policy.yaml: |
    audit:
      enabled: true
    auth:
      password_min_classes: 3
      password_min_length: 12
      required: true
    client:
      max_request_bytes: 3670016
      max_txn_ops: 4096
    cluster:
      administrators:
      - root
      - officer
  n1.yaml: |
    admin:
      listen: 0.0.0.0:2381
      loopback_listen: 127.0.0.1:2382
      tls:
        ca: /etc/strongroom/monitoring-ca.crt
        certificate: /etc/strongroom/tls.crt
        private_key: /etc/strongroom/tls.key
      unauthenticated_probes: true
    client:
      listen: 0.0.0.0:2379
      tls:
        ca: /etc/strongroom/ca.crt
        certificate: /etc/strongroom/tls.crt
        private_key: /etc/strongroom/tls.key
    cluster:
      initial_policy: /etc/strongroom/policy.yaml
      members:
      - client_urls:
        - https://records-n1-0.records-members.strongroom.svc:2379
        name: n1
        peer_address: records-n1-0.records-members.strongroom.svc:2380
        zone: a
      - client_urls:
        - https://records-n2-0.records-members.strongroom.svc:2379
        name: n2
        peer_address: records-n2-0.records-members.strongroom.svc:2380
        zone: b
      - client_urls:
        - https://records-n3-0.records-members.strongroom.svc:2379
        name: n3
        peer_address: records-n3-0.records-members.strongroom.svc:2380
        zone: c
      name: records
    data_dir: /var/lib/strongroom/data
    encryption:
      master_key:
        file: /etc/strongroom/master.key
    name: n1
    peer:
      listen: 0.0.0.0:2380
      tls:
        ca: /etc/strongroom/ca.crt
        certificate: /etc/strongroom/tls.crt
        private_key: /etc/strongroom/tls.key
  n2.yaml: |
    admin:
      listen: 0.0.0.0:2381
      loopback_listen: 127.0.0.1:2382
      tls:
        ca: /etc/strongroom/monitoring-ca.crt
        certificate: /etc/strongroom/tls.crt
        private_key: /etc/strongroom/tls.key
      unauthenticated_probes: true
    client:
      listen: 0.0.0.0:2379
      tls:
        ca: /etc/strongroom/ca.crt
        certificate: /etc/strongroom/tls.crt
        private_key: /etc/strongroom/tls.key
    cluster:
      initial_policy: /etc/strongroom/policy.yaml
      members:
      - client_urls:
        - https://records-n1-0.records-members.strongroom.svc:2379
        name: n1
        peer_address: records-n1-0.records-members.strongroom.svc:2380
        zone: a
      - client_urls:
        - https://records-n2-0.records-members.strongroom.svc:2379
        name: n2
        peer_address: records-n2-0.records-members.strongroom.svc:2380
        zone: b
      - client_urls:
        - https://records-n3-0.records-members.strongroom.svc:2379
        name: n3
        peer_address: records-n3-0.records-members.strongroom.svc:2380
        zone: c
      name: records
    data_dir: /var/lib/strongroom/data
    encryption:
      master_key:
        file: /etc/strongroom/master.key
    name: n2
    peer:
      listen: 0.0.0.0:2380
      tls:
        ca: /etc/strongroom/ca.crt
        certificate: /etc/strongroom/tls.crt
        private_key: /etc/strongroom/tls.key
  n3.yaml: |
    admin:
      listen: 0.0.0.0:2381
      loopback_listen: 127.0.0.1:2382
      tls:
        ca: /etc/strongroom/monitoring-ca.crt
        certificate: /etc/strongroom/tls.crt
        private_key: /etc/strongroom/tls.key
      unauthenticated_probes: true
    client:
      listen: 0.0.0.0:2379
      tls:
        ca: /etc/strongroom/ca.crt
        certificate: /etc/strongroom/tls.crt
        private_key: /etc/strongroom/tls.key
    cluster:
      initial_policy: /etc/strongroom/policy.yaml
      members:
      - client_urls:
        - https://records-n1-0.records-members.strongroom.svc:2379
        name: n1
        peer_address: records-n1-0.records-members.strongroom.svc:2380
        zone: a
      - client_urls:
        - https://records-n2-0.records-members.strongroom.svc:2379
        name: n2
        peer_address: records-n2-0.records-members.strongroom.svc:2380
        zone: b
      - client_urls:
        - https://records-n3-0.records-members.strongroom.svc:2379
        name: n3
        peer_address: records-n3-0.records-members.strongroom.svc:2380
        zone: c
      name: records
    data_dir: /var/lib/strongroom/data
    encryption:
      master_key:
        file: /etc/strongroom/master.key
    name: n3
    peer:
      listen: 0.0.0.0:2380
      tls:
        ca: /etc/strongroom/ca.crt
        certificate: /etc/strongroom/tls.crt
        private_key: /etc/strongroom/tls.key
---
# Source: strongroom/templates/services.yaml
# The client Service, which routes to ready members.
apiVersion: v1
kind: Service
metadata:
  name: records
  namespace: strongroom
  labels:
    app.kubernetes.io/name: strongroom
    app.kubernetes.io/instance: "records"
spec:
  selector:
    app.kubernetes.io/name: strongroom
    app.kubernetes.io/instance: "records"
    app.kubernetes.io/component: member
  ports:
    - {name: client, port: 2379}
---
# Source: strongroom/templates/services.yaml
# A DNS name for each member. Members must reach each other before they become ready.
apiVersion: v1
kind: Service
metadata:
  name: records-members
  namespace: strongroom
  labels:
    app.kubernetes.io/name: strongroom
    app.kubernetes.io/instance: "records"
    app.kubernetes.io/component: member
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: strongroom
    app.kubernetes.io/instance: "records"
    app.kubernetes.io/component: member
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
    - {name: admin, port: 2381}
---
# Source: strongroom/templates/console.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: records-console
  namespace: strongroom
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: strongroom
      app.kubernetes.io/instance: "records"
      app.kubernetes.io/component: console
  template:
    metadata:
      labels:
        app.kubernetes.io/name: strongroom
        app.kubernetes.io/instance: "records"
        app.kubernetes.io/component: console
    spec:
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
      nodeSelector: {}
      containers:
        - name: strongroom
          image: "localhost/strongroom:0.10.0"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args: [sleep, 3650d]
          workingDir: /tmp
          env:
            - {name: STRONGROOM_ENDPOINTS, value: "records-n1-0.records-members.strongroom.svc:2379,records-n2-0.records-members.strongroom.svc:2379,records-n3-0.records-members.strongroom.svc:2379"}
            - {name: STRONGROOM_CACERT, value: /etc/operator/ca.crt}
            - {name: STRONGROOM_CERT, value: /etc/operator/tls.crt}
            - {name: STRONGROOM_KEY, value: /etc/operator/tls.key}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: operator, mountPath: /etc/operator, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: operator
          secret: {secretName: records-operator, defaultMode: 288} # 0440
        - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 64Mi}}
---
# Source: strongroom/templates/members.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: records-n1
  namespace: strongroom
  labels:
    app.kubernetes.io/name: strongroom
    app.kubernetes.io/instance: "records"
    app.kubernetes.io/component: member
spec:
  replicas: 1
  serviceName: records-members
  # Otherwise a change restarts all members at once. deploy/kubernetes/roll restarts one at a time.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels:
      app.kubernetes.io/name: strongroom
      app.kubernetes.io/instance: "records"
      app.kubernetes.io/component: member
      strongroom-member: "n1"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: strongroom
        app.kubernetes.io/instance: "records"
        app.kubernetes.io/component: member
        strongroom-member: "n1"
    spec:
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
      terminationGracePeriodSeconds: 60
      nodeSelector:
        topology.kubernetes.io/zone: a
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: strongroom
                  app.kubernetes.io/instance: "records"
                  app.kubernetes.io/component: member
      containers:
        - name: strongroom
          image: "localhost/strongroom:0.10.0"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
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
          readinessProbe:
            httpGet: {scheme: HTTPS, port: admin, path: "/readyz?voter=true"}
            periodSeconds: 3
            timeoutSeconds: 3
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: admin, containerPort: 2381}
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - {name: data, mountPath: /var/lib/strongroom}
            - {name: config, mountPath: /etc/strongroom, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: config
          projected:
            defaultMode: 288 # 0440: the node rejects a world-readable key
            sources:
              - configMap:
                  name: records
                  items: [{key: n1.yaml, path: records-n1-0.yaml}, {key: policy.yaml, path: policy.yaml}]
              - secret: {name: records-n1}
              - secret: {name: records-n1-tls}
        - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 64Mi}}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
---
# Source: strongroom/templates/members.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: records-n2
  namespace: strongroom
  labels:
    app.kubernetes.io/name: strongroom
    app.kubernetes.io/instance: "records"
    app.kubernetes.io/component: member
spec:
  replicas: 1
  serviceName: records-members
  # Otherwise a change restarts all members at once. deploy/kubernetes/roll restarts one at a time.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels:
      app.kubernetes.io/name: strongroom
      app.kubernetes.io/instance: "records"
      app.kubernetes.io/component: member
      strongroom-member: "n2"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: strongroom
        app.kubernetes.io/instance: "records"
        app.kubernetes.io/component: member
        strongroom-member: "n2"
    spec:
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
      terminationGracePeriodSeconds: 60
      nodeSelector:
        topology.kubernetes.io/zone: b
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: strongroom
                  app.kubernetes.io/instance: "records"
                  app.kubernetes.io/component: member
      containers:
        - name: strongroom
          image: "localhost/strongroom:0.10.0"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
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
          readinessProbe:
            httpGet: {scheme: HTTPS, port: admin, path: "/readyz?voter=true"}
            periodSeconds: 3
            timeoutSeconds: 3
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: admin, containerPort: 2381}
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - {name: data, mountPath: /var/lib/strongroom}
            - {name: config, mountPath: /etc/strongroom, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: config
          projected:
            defaultMode: 288 # 0440: the node rejects a world-readable key
            sources:
              - configMap:
                  name: records
                  items: [{key: n2.yaml, path: records-n2-0.yaml}, {key: policy.yaml, path: policy.yaml}]
              - secret: {name: records-n2}
              - secret: {name: records-n2-tls}
        - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 64Mi}}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
---
# Source: strongroom/templates/members.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: records-n3
  namespace: strongroom
  labels:
    app.kubernetes.io/name: strongroom
    app.kubernetes.io/instance: "records"
    app.kubernetes.io/component: member
spec:
  replicas: 1
  serviceName: records-members
  # Otherwise a change restarts all members at once. deploy/kubernetes/roll restarts one at a time.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels:
      app.kubernetes.io/name: strongroom
      app.kubernetes.io/instance: "records"
      app.kubernetes.io/component: member
      strongroom-member: "n3"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: strongroom
        app.kubernetes.io/instance: "records"
        app.kubernetes.io/component: member
        strongroom-member: "n3"
    spec:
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
      terminationGracePeriodSeconds: 60
      nodeSelector:
        topology.kubernetes.io/zone: c
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: strongroom
                  app.kubernetes.io/instance: "records"
                  app.kubernetes.io/component: member
      containers:
        - name: strongroom
          image: "localhost/strongroom:0.10.0"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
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
          readinessProbe:
            httpGet: {scheme: HTTPS, port: admin, path: "/readyz?voter=true"}
            periodSeconds: 3
            timeoutSeconds: 3
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: admin, containerPort: 2381}
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - {name: data, mountPath: /var/lib/strongroom}
            - {name: config, mountPath: /etc/strongroom, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: config
          projected:
            defaultMode: 288 # 0440: the node rejects a world-readable key
            sources:
              - configMap:
                  name: records
                  items: [{key: n3.yaml, path: records-n3-0.yaml}, {key: policy.yaml, path: policy.yaml}]
              - secret: {name: records-n3}
              - secret: {name: records-n3-tls}
        - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 64Mi}}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
