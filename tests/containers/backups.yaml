# SPDX-License-Identifier: Apache-2.0
# A directory that all nodes of the test's Kubernetes share, as the backup target of the namespace $NAMESPACE.
apiVersion: v1
kind: PersistentVolume
metadata: {name: backups-$NAMESPACE}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteMany]
  hostPath: {path: /var/lib/backups-$NAMESPACE}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: backups, namespace: $NAMESPACE}
spec:
  accessModes: [ReadWriteMany]
  storageClassName: ""
  volumeName: backups-$NAMESPACE
  resources:
    requests: {storage: 1Gi}
