# SPDX-License-Identifier: Apache-2.0
# The variables of the role. Paths are absolute, and on the control machine.

# The directory that `strongroom cluster init` wrote.
strongroom_dir: "{{ inventory_dir }}/records"
# The Debian package. A pattern must match exactly one file.
strongroom_package: "{{ inventory_dir }}/strongroom_*.deb"
# The member that this host runs.
strongroom_name: "{{ inventory_hostname_short }}"

# Files in /etc/strongroom that something else maintains, such as [tls/node.crt, tls/node.key]. They are never copied.
strongroom_unmanaged_files: []
# Whether to replace files on a node that this directory has not deployed, and to install an earlier version.
strongroom_overwrite: false
strongroom_allow_downgrade: false

# How the `strongroom` command on the control machine reaches the cluster, as an administrator.
strongroom_endpoints: "{{ groups.strongroom | map('regex_replace', '$', ':2379') | join(',') }}"
strongroom_admin_cert: "{{ strongroom_dir }}/operator/root.crt"
strongroom_admin_key: "{{ strongroom_dir }}/operator/root.key"

# How long to wait for a healthy cluster, before a playbook stops.
strongroom_health_timeout: 1m
# Findings of `strongroom status --json` that do not stop it, but make each check wait that long. New certificates are
# the remedy for these two.
strongroom_ignored_findings: [certificate_expiring, certificate_revoked]

# add.yml: the new member's zone, and the host at which the others reach it.
strongroom_zone: ""
strongroom_host: "{{ inventory_hostname }}"
# The dead member whose place it takes, if any.
strongroom_replaces: ""
# Further options of `strongroom member add` or `member replace`, such as [--ca-key, FILE] or [--csr].
strongroom_member_options: []
# Settings that all other members have, but the new one should not, such as [client.trusted_proxies].
strongroom_omitted_settings: []

# trust-ca.yml and switch-ca.yml: the directory of the new CA.
strongroom_new_ca: "{{ inventory_dir }}/new-ca"

# restore.yml: the URL of the backups, and the fingerprint of the key that has signed them.
strongroom_restore_from: ""
strongroom_signed_by: ""
strongroom_recovery_key: "{{ strongroom_dir }}/operator/recovery.key"
# Your consent to a list of losses: the digest that an earlier run has printed with it.
strongroom_accept: ""
# Further options of `strongroom takeover restore`, such as [--at, TIME]. Their paths are on the host that restores.
strongroom_restore_options: []
