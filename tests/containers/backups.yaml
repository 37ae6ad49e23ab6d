# SPDX-License-Identifier: Apache-2.0
# Values for the chart: a target that all nodes of the test's Kubernetes share.
extraVolumes: [{name: backups, hostPath: {path: /var/lib/backups}}]
extraVolumeMounts: [{name: backups, mountPath: /backups}]
policy:
  backup:
    targets: [{name: shared, url: "file:///backups"}]
