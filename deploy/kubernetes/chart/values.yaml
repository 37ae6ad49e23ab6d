# SPDX-License-Identifier: Apache-2.0
# See docs/operations/kubernetes.md. The release name is the cluster name.
# `strongroom cluster init --kubernetes` writes the members and the policy of a new cluster.

# Build it with deploy/container/Containerfile, and push it to your registry.
image: localhost/strongroom:0.10.0
imagePullSecrets: []

# Each member has a StatefulSet, a volume, and the Secrets from `strongroom cluster secrets`.
#   zone   its pod runs where the label zoneLabel has this value
#   join   true for a member that is added after the bootstrap
#   state  running (default); maintenance: a pod without the daemon; removed: it leaves the cluster
#   force  true to remove it even if the cluster then survives the loss of fewer zones
# The cluster ID is derived from the initial members' names. Keep them listed even after removal.
members:
  n1: {zone: a}
  n2: {zone: b}
  n3: {zone: c}
zoneLabel: topology.kubernetes.io/zone

storage:
  size: 20Gi # it can grow if the class has allowVolumeExpansion, but never shrink
  className: "" # the default class; it needs volumeBindingMode: WaitForFirstConsumer

# A CPU limit would delay heartbeats. See docs/operations/sizing.md.
resources:
  requests: {cpu: 500m, memory: 1Gi}
nodeSelector: {}
tolerations: []
priorityClassName: ""
serviceAccountName: ""
podAnnotations: {}
extraVolumes: []
extraVolumeMounts: []

# How the pods authenticate to backup targets. See docs/operations/kubernetes.md.
backupAccess:
  # With either of these, the chart creates the service account RELEASE. If you set serviceAccountName, annotate that one yourself.
  azureClientId: "" # AKS workload identity: the client ID of a managed identity
  googleServiceAccount: "" # GKE workload identity: NAME@PROJECT.iam.gserviceaccount.com
  # A Secret with credentials files. The members and the CLI pod have them in /etc/backup-credentials.
  secretName: ""

# Merged into each member's configuration: deploy/strongroom.yaml has the fields.
# The files of the member's Secret are in /etc/strongroom. A change restarts the members.
# For the names of a company's CA, set peer.certificate_names here.
config:
  client: {listen: "0.0.0.0:2379"}
  peer: {listen: "0.0.0.0:2380"}
  admin: {listen: "0.0.0.0:2381", loopback_listen: "127.0.0.1:2382"}

# The cluster's policy: deploy/policy.yaml has the fields. Each upgrade and rollback applies it, and
# so replaces changes that were made with `strongroom policy apply`.
policy:
  audit: {enabled: true}
  auth: {required: true, password_min_length: 12, password_min_classes: 3}
  client: {max_request_bytes: 3670016, max_txn_ops: 4096}
  cluster:
    administrators: [root, officer]

# Lets the members fetch the keys that sign service account tokens from https://kubernetes.default.svc/.
# Applications can then use those tokens, as policy.auth.issuers permits.
serviceAccountTokens: false

# The job that ends each install, upgrade, and rollback. It adds, removes, and restarts members, applies the policy, and
# fails unless the cluster is healthy. It uses the administrator's certificate in the Secret RELEASE-operator.
sync:
  enabled: true
  timeoutSeconds: 600 # for each thing that it waits for, except a restore or the copy of a database
  ignoredFindings: [] # names from `strongroom status --json`, such as backup_failing

# Starts a lost cluster from its backups. See docs/operations/kubernetes-recovery.md.
restore:
  from: "" # the name of a target in policy.backup.targets, or a URL
  signedBy: "" # the fingerprint that you have recorded; without it, the job only prints the plan
  accept: "" # your consent to the losses that the job has listed: their digest
  options: [] # further options of `strongroom takeover restore`, such as [--at, "2026-11-23T04:05:06Z"]

# The pod RELEASE-cli, with the `strongroom` command and the certificate in the Secret RELEASE-operator.
cli: true

# The web console, on port 2383 of the Service RELEASE-web-console. See docs/operations/console-setup.md.
webConsole:
  enabled: false
  urls: [] # the origins that browsers use, such as https://records.example.org
  certificateSecret: "" # a Secret with a tls.crt and tls.key that browsers trust; default: each member's own
  service: {type: ClusterIP, port: 2383, annotations: {}}

# Allowed sources besides the pods of this release. An empty list allows no others.
networkPolicy:
  enabled: true
  clients:
    - podSelector:
        matchLabels: {strongroom-client: "true"}
  monitoring:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}
  webConsole: [] # such as your ingress controller, or an ipBlock

# If an issuer is set, cert-manager issues and renews the member and administrator certificates.
certManager:
  issuerRef: {} # such as {name: records-ca}
