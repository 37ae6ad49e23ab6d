# The configuration of the site, which docs/build completes. Paths are relative to the repository's root. Every Markdown
# file at the top level and below docs must be in nav, except for the decisions, which their overview lists.
site_name: Strongroom
use_directory_urls: false
copyright: Apache-2.0
theme:
  name: material
  font: false # the default fonts come from another host
  logo: docs/site/logo.svg
  favicon: docs/site/logo.svg
  palette: {primary: blue grey, accent: blue}
  features: [navigation.tabs, navigation.top, search.highlight]
extra:
  generator: false
extra_css: [docs/site/site.css]
markdown_extensions:
  - attr_list
  - toc: {permalink: true}
plugins: [search]

nav:
  - Get started:
      - Overview: README.md
      - docs/tutorial.md
      - docs/concepts.md
      - docs/examples.md
      - Install a cluster: docs/operations/install.md
      - Operate with Ansible: docs/operations/ansible.md
      - Going to production: docs/operations/production.md
      - Migrate from etcd: docs/operations/from-etcd.md
      - Import from another system: docs/operations/import.md
      - Changelog: CHANGELOG.md
  - Developers:
      - docs/modeling-records.md
      - docs/blobs.md
      - docs/change-feed.md
      - docs/testing-applications.md
      - docs/command.md
      - docs/api.md
      - docs/client-life.md
      - docs/generated-clients.md
      - Python: client/python/README.md
      - Go: client/go/README.md
      - TypeScript: client/typescript/README.md
      - Java: client/java/README.md
      - C: docs/client.md
      - .NET: client/dotnet/README.md
      - Identity providers: docs/operations/identity-providers.md
      - Clients without certificates: docs/operations/without-certificates.md
      - Behind a load balancer: docs/operations/load-balancer.md
      - Storage for kube-apiserver: docs/operations/kube-apiserver.md
  - Operators:
      - Overview: docs/operations/README.md
      - Deploy:
          - Sizing: docs/operations/sizing.md
          - Packages and systemd: docs/operations/packages.md
          - Containers: docs/operations/containers.md
          - Kubernetes: docs/operations/kubernetes.md
          - Bootstrap: docs/operations/bootstrap.md
          - Monitoring: docs/operations/monitoring.md
          - Set up the web console: docs/operations/console-setup.md
      - Protect data:
          - Backups: docs/operations/backups.md
          - Backup targets: docs/operations/targets.md
          - Large stores: docs/operations/large-stores.md
          - Object lock: docs/operations/object-lock.md
          - Cloud credentials: docs/operations/cloud-credentials.md
          - Azure Blob Storage: docs/operations/azure.md
          - Google Cloud Storage: docs/operations/cloud-storage.md
          - What protects against what: docs/operations/resilience.md
          - Standbys: docs/operations/standby.md
          - Users and roles: docs/operations/users.md
          - Encryption keys: docs/operations/keys.md
          - Audit log: docs/operations/audit.md
          - Feeding a SIEM: docs/operations/siem.md
      - Maintenance runbooks:
          - Change the policy: docs/operations/policy.md
          - Compress small records: docs/operations/compression.md
          - Reload the configuration: docs/operations/reload.md
          - Rolling restart: docs/operations/rolling-restart.md
          - Rolling upgrade: docs/operations/rolling-upgrade.md
          - Drain a node: docs/operations/drain.md
          - Add a node: docs/operations/add-a-node.md
          - Remove a node: docs/operations/remove-a-node.md
          - Shrink to three nodes: docs/operations/shrink-to-three.md
          - Change an address: docs/operations/change-address.md
          - Renew certificates: docs/operations/certificates.md
          - Replace the CA: docs/operations/change-ca.md
          - Use your company's CA: docs/operations/company-ca.md
          - Manage disk space: docs/operations/space.md
          - Shares of identities: docs/operations/shares.md
          - Slow calls: docs/operations/slow-calls.md
      - Incident runbooks:
          - Troubleshooting: docs/operations/troubleshooting.md
          - Alerts: docs/operations/alerts.md
          - Automatic repairs: docs/operations/repair.md
          - Rebuild a node: docs/operations/rebuild.md
          - Replace a dead node: docs/operations/replace-a-dead-node.md
          - Choose and finish a takeover: docs/operations/takeovers.md
          - Recover from quorum loss: docs/operations/lost-quorum.md
          - Fail over to another region: docs/operations/failover.md
          - Restore a backup: docs/operations/disaster.md
          - Rehearse: docs/operations/rehearsal.md
          - Lost volumes on Kubernetes: docs/operations/kubernetes-recovery.md
          - Rolled-back disks: docs/operations/rollback.md
          - Conflicting logs: docs/operations/diverged.md
          - Respond to an attack: docs/operations/attacks.md
          - Revoke an identity or a certificate: docs/operations/revoke.md
          - Seal and unseal: docs/operations/seal.md
          - Report a bug: docs/operations/bug-report.md
  - Privacy officers:
      - Overview: docs/privacy-officers.md
      - docs/console.md
      - Access requests: docs/operations/access-request.md
      - Erasure: docs/operations/erasure.md
      - Retention and legal holds: docs/operations/retention.md
      - Compliance report: docs/compliance.md
  - Design:
      - docs/guarantees.md
      - docs/limits.md
      - docs/architecture.md
      - docs/erasure-path.md
      - Threat model: docs/security.md
      - docs/reference/evidence.md
      - docs/etcd-compatibility.md
      - Compatibility policy: docs/compatibility.md
      - Benchmarks: docs/benchmarks.md
      - docs/release-tests.md
      - docs/glossary.md
  - Reference:
      - docs/reference/commands.md
      - docs/reference/configuration.md
      - docs/reference/policy.md
      - docs/reference/metrics.md
      - docs/reference/alerts.md
      - docs/reference/json-api.md
      - docs/reference/errors.md
      - docs/reference/limits.md
      - docs/reference/library.md
      - docs/reference/benchmarks.md
      - Behind the runbooks:
          - docs/reference/takeovers.md
          - docs/reference/restore.md
          - docs/reference/promotion.md
          - docs/reference/repair.md
          - docs/reference/revocation.md
          - docs/reference/space.md
      - Formats:
          - Archives: docs/formats/archive.md
          - Manifests: docs/formats/manifest.md
          - Audit log: docs/formats/audit.md
          - A person's archive: docs/formats/person-archive.md
          - Indexes: docs/formats/index-entries.md
          - Control rows: docs/formats/control-rows.md
          - Erasure certificate: docs/formats/erasure-certificate.md
  - Contributors:
      - CONTRIBUTING.md
      - SECURITY.md
      - docs/testing.md
      - docs/simulation.md
      - docs/lifetime-test.md
      - Protocol models: docs/models/README.md
      - Findings in other projects: findings/README.md
      - Decisions: docs/decisions/README.md
