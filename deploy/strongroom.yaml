# The configuration of one Strongroom node. This file lists every key, with its default if it has one.
# `strongroomd --config FILE --check` reports errors by line and key. Paths must be absolute.
# Durations have the units d, h, m, s, and ms, as in 500ms, 35d, or 4h48m. The file holds no secrets,
# only their locations. Many keys can change without a restart: see docs/operations/reload.md.

# The name of this node, which must be in cluster.members. Required.
name: n1

# Holds the Raft log, the database, and the keyring of this node. Required. It is created with mode
# 0700 if it is missing; its parent must exist. Each node needs its own directory.
data_dir: /var/lib/strongroom

# The memory that the node derives its budgets from, at least 256 MiB (docs/operations/sizing.md).
# The default and the maximum is the cgroup's limit or the machine's memory. Below 3 GiB, it also caps
# client.max_connections, storage.memtable_bytes, and storage.index_buffer_entries.
# memory_limit_bytes: 268435456

# Keys are rotated at their max_age or max_uses, where 0 means never, or with `strongroom key rotate`.
encryption:
  # The master key wraps the node's keyring. Without it, data_dir cannot be decrypted. It has 32 bytes,
  # or 64 hexadecimal digits as `strongroom key generate master` writes them. Exactly one of file,
  # command, and credential is required. During a rotation, the source has the new key in the first
  # line and the old key in the second: see docs/operations/keys.md.
  master_key:
    # Like every secret, the file must be readable only by its owner, or be owned by root and readable
    # by one group, as Kubernetes mounts secrets (mode 0440). Otherwise the node does not start.
    file: /etc/strongroom/master.key
    # A command for /bin/sh that prints the key within 30 seconds, such as a KMS client.
    # command: /usr/share/strongroom/master-key/aws-kms open /etc/strongroom/master.wrapped
    # A systemd credential of the unit.
    # credential: master.key
    # A node cannot generate a master key. At this age it checks the source for a new key every hour,
    # and reports the key as overdue until it finds one.
    max_age: 365d
    # How often the node checks that the command still works, rounded up to a minute. 0: never.
    check_interval: 5m
  # A use is one encrypted record or log frame. Each node lowers both limits by up to a tenth, so that
  # the nodes do not rotate at the same time.
  data_key:
    max_age: 365d # the age at which the key is rotated
    max_uses: 4294967296 # the number of uses at which it is rotated
  # The backup secret encrypts and signs backups; a use is one backup. The leader's settings apply. Each
  # rotation changes the fingerprint, and --signed-by with an old fingerprint finds only old backups.
  # Set max_age only if an operator records each new fingerprint.
  backup_secret:
    max_age: 0 # the age at which the secret is rotated
    max_uses: 100000000 # the number of uses at which it is rotated
  # The rate at which the database is re-encrypted with a new data key.
  reencrypt_bytes_per_second: 8388608
  # Record keys are encrypted by Strongroom's own code, which uses the processor's AES instructions.
  # With true, OpenSSL encrypts them, like everything else. The data is the same, but reads are slower.
  openssl_only: false

# This section must be the same on all nodes; the order of the members does not matter. Cluster and
# member IDs are derived from the names, so a node cannot be started on another cluster's data by
# mistake. Names, zones, and regions have 1 to 63 characters of a-z, 0-9, and '-'.
cluster:
  name: records # identifies the cluster in metrics and backups; required
  # 1 to 9 members. Three members in three zones tolerate the loss of one zone. Required.
  members:
    - name: n1 # the member's name, which is also a DNS name in the SAN of its certificate
      zone: a # the member's failure domain, such as a data center
      # The member's region. Optional, but required for all members if one is a standby.
      # region: eu-central-1
      # voter, or standby: a copy in another region that does not vote (docs/operations/standby.md).
      # This is the role at the bootstrap. Do not change it later, not even after a switchover.
      role: voter
      peer_address: n1.zone-a.example:2380 # where the other members connect
      client_urls: # up to 16; MemberList returns them to clients
        - https://n1.zone-a.example:2379
    - name: n2
      zone: b
      peer_address: n2.zone-b.example:2380
      client_urls:
        - https://n2.zone-b.example:2379
    - name: n3
      zone: c
      peer_address: n3.zone-c.example:2380
      client_urls:
        - https://n3.zone-c.example:2379
  # How long a node with an empty data_dir waits for members of an existing cluster before it takes
  # part in a bootstrap, 0 to 10m. A bootstrap also needs all of cluster.members, each with an empty
  # data_dir: see docs/operations/bootstrap.md.
  bootstrap_delay: 5s
  # For a node that joins an existing cluster, after `strongroom member add` or `etcdctl member add`.
  # cluster.members then lists only this node; the cluster sends the others. After the join, data_dir
  # has the membership, and this section is ignored.
  # join:
  #   # 1 to 9 existing members. The host of each address must be in that member's certificate.
  #   peers:
  #     - n1.zone-a.example:2380
  #   # The one-time token that `strongroom member add` printed, in a file that only its owner can
  #   # read. Omit it if the member was added without a token.
  #   token_file: /etc/strongroom/join/token
  # Up to 9 preferred zones for the leader, best first. A leader elsewhere transfers leadership to a
  # voter there that has been healthy for a while. Default: no preference.
  # preferred_zones: [a, b]
  # Up to 64 common names of the client certificates that may change members, drain nodes, move the
  # leader, set alarms, compact, and manage backups. By default every client may, and each start logs
  # a warning.
  # administrators: [operations]
  # Up to 64 common names that may seal this node; never the name of a node. Default: the names in
  # administrators. Without either list, no client can seal it.
  # sealers: [security-officer]
  # Up to 64 common names that may promote this node's region to a new cluster, which stops the old one
  # for good (docs/operations/failover.md). Administrators are not included. Default: none.
  # failover_operators: [failover]
  # How many zones the cluster must be able to lose, 1 to 4. Membership changes and drains that would
  # reduce the tolerance below this are rejected unless they are forced.
  zone_failure_tolerance: 1
  # How often the leader makes all members compare their state, 1s to 1d.
  consistency_check_interval: 1m
  # After a clock jump or more than an hour of downtime, pruning and key rotation lag behind the wall
  # clock. To confirm that the clock is right, set this to the current time and reload. It has an
  # effect only while the clock is within an hour of it.
  # clock_confirmed_at: 2030-01-31T08:00:00Z
  # The highest feature level that this node enables. Lower it during an upgrade to keep a downgrade
  # possible: see docs/operations/rolling-upgrade.md. Default: the highest that this version supports.
  # max_feature_level: 1

# The client port: gRPC and JSON over TLS 1.3. By default, clients need a certificate from the CA. Its
# common name, or else its SPIFFE ID, identifies the client, also in administrators and sealers.
client:
  listen: 0.0.0.0:2379 # the address that clients connect to; required
  # On every port, changed files are loaded within seconds, without a restart. Required.
  tls:
    certificate: /etc/strongroom/tls/n1.crt # PEM chain, starting with the node's certificate
    private_key: /etc/strongroom/tls/n1.key # PEM, readable by its owner only
    ca: /etc/strongroom/tls/ca.crt # PEM; one or more trusted roots or intermediates
    # Revocation lists of those CAs, in PEM. Every port has this key and crl_expired. Default: none.
    # crl: /etc/strongroom/tls/ca.crl
    # When a list has expired: reject new connections with certificates from its CA, or only warn.
    crl_expired: reject
    # Client port only. With optional, a client without a certificate can log in with a password, and can
    # do nothing before that. It needs auth.required: see docs/operations/without-certificates.md.
    client_certificates: required
  # Event loop threads, 0 to 8. 0: one for every two cores, at most 8.
  threads: 0
  # Open connections, 1 to 10000, of about 100 KiB each. Further ones are closed immediately. One host
  # can use three quarters of them. The node needs this many open files plus 704 (LimitNOFILE).
  max_connections: 10000
  # The largest write that this node accepts, 65536 to 3670016 (etcd's --max-request-bytes). Use the
  # same value on all members. Kubernetes can send objects of up to 3 MiB.
  max_request_bytes: 1572864
  # A call that waits this long for the other members times out, 100ms to 10m. The time spent reading
  # is not limited. As in etcd, the default is 5s plus two election timeouts, which outlasts an election.
  request_timeout: 7s
  # How long open calls may take to finish during a shutdown, 0 to 10m.
  drain_timeout: 10s
  # How much one identity may take of the space that the others leave, up to 99
  # (docs/operations/shares.md). 0 turns off all limits per identity, including those on time.
  share_percent: 75
  # How often an idle watch with progress_notify gets a progress notification, 100ms to 1d. Up to a
  # tenth is added at random.
  watch_progress_interval: 10m

# The peer port: mutual TLS 1.3. Each certificate has its member's name as a DNS name in the SAN.
peer:
  listen: 0.0.0.0:2380 # the address that members connect to; required
  tls: # required; may be the same files as for the client port
    certificate: /etc/strongroom/tls/n1.crt
    private_key: /etc/strongroom/tls/n1.key
    ca: /etc/strongroom/tls/ca.crt
  # Addresses that override those in the membership. Use them only when so many members have moved that
  # there is no quorum to update it (docs/operations/change-address.md).
  # address_overrides:
  #   - name: n2 # the member
  #     peer_address: 10.0.2.7:2380 # where this node connects to it

# Elections, the Raft log, and snapshots.
raft:
  # Followers start an election after one to two times this long without a message from the leader,
  # 150ms to 1m. 1s tolerates distant regions; `strongroom cluster init` writes 500ms, for the zones of
  # one region. If the leader's process exits, they do not wait. Use the same value on all members.
  election_timeout: 1s
  # How often timeouts are checked, 5ms to 1s, and at most a third of election_timeout.
  tick_interval: 50ms
  # While eight or more writes are in progress, a write may wait this long to share a log entry with
  # others, 0 to 20ms. A write sent to a follower may wait there and again on the leader. 0 gives the
  # lowest latency, and uses more CPU.
  commit_delay: 1ms
  # A starting node must contact every other voter before it votes or follows a leader, because its disk
  # may have been rolled back. After this time, at most 1d, it continues without the missing voters and
  # raises an alert. With 0, one unreachable voter blocks every node that restarts.
  # See docs/operations/rollback.md.
  rollback_timeout: 10s
  # The size of a log segment file, 64 KiB to 1 GiB. Smaller segments free the disk in smaller steps.
  log_segment_bytes: 16777216
  # How much applied log is kept for lagging members: up to 1 TiB, but never more than a quarter of the
  # disk. A member that is further behind gets a snapshot.
  log_retention_bytes: 1073741824
  # The same limit in entries, up to 1,000,000,000. 0: no limit.
  log_retention_entries: 2000000
  # The log is written with direct I/O in 512-byte sectors if the disk supports that. Some disks with
  # larger sectors do it slowly. If log syncs are slow, try true.
  log_buffered_io: false
  # The highest total rate at which this node sends snapshots, 1 MiB to 4 GiB. 0: no fixed limit. In any
  # case the node slows down as client load rises, to 64 MiB/s. Set it if the network has less to spare.
  snapshot_bytes_per_second: 0

# The admin port, for operators and Prometheus: /, /livez, /readyz, /health, and /metrics over HTTP.
admin:
  # Default: 127.0.0.1:2381. Any address other than a loopback address requires tls.
  listen: 127.0.0.1:2381
  # With tls, clients need a certificate from the CA. Default: plain HTTP.
  # tls:
  #   certificate: /etc/strongroom/tls/n1.crt
  #   private_key: /etc/strongroom/tls/n1.key
  #   # Use a separate CA, so that a monitoring certificate cannot read records.
  #   ca: /etc/strongroom/tls/monitoring-ca.crt
  # With tls: /livez and /readyz return their status code, without details, to clients that have no
  # certificate, such as Kubernetes probes.
  unauthenticated_probes: false
  # Also serve the pages over plain HTTP at this loopback address, for a browser through ssh -L.
  # `strongroom cluster init` sets it. Default: none.
  # loopback_listen: 127.0.0.1:2382

# The database, its history, and its integrity checks.
storage:
  # The address space reserved for the database file, and so its maximum size, 64 MiB to 64 TiB. It
  # uses neither memory nor disk. Default: 1 TiB, or less, with a warning, if the address space is smaller.
  # max_db_bytes: 1099511627776
  # Applied changes are buffered in memory, and flushed in one transaction at this many entries, 16 to
  # 1000000, or after 2s. Until then the Raft log makes them durable.
  memtable_entries: 25000
  # The buffered changes are also flushed at this size, 64 KiB to 4 GiB. The node uses up to twice this much memory.
  memtable_bytes: 33554432
  # The database index is updated in batches of this many entries, 16 to 10000000. Larger batches write
  # less per change, but take 300 bytes of memory per entry and make startup slower.
  index_buffer_entries: 200000
  # With less free space than this, on the disk or inside the database file, puts are rejected. Deletes,
  # compaction, and reads continue. 0 to 1 TiB (docs/operations/space.md).
  disk_reserve_bytes: 268435456
  # Puts are also rejected when more of the database than this is in use. 0: only the disk limits it.
  quota_bytes: 0
  # This node compresses values of at least this size, each on its own, before it proposes them. Smaller
  # ones cost more to read than they save. 0: off; docs/security.md describes what a compressed size
  # reveals. At most 4 MiB. Members may differ, and all of them read compressed values.
  compression_min_bytes: 4096
  # How much history is kept: a duration of up to 366d, or a number of revisions. Set at most one. With
  # 0 for both, only clients compact. The leader compacts every hour, or every tenth of the duration if
  # that is shorter, or every 5 minutes by revisions. Use the same values on all members.
  history_retention: 30d
  # The number of revisions that are kept, instead of history_retention.
  history_retention_revisions: 0
  # Startup checks every page of a database up to this size, and this much of the Raft log; at most
  # 1 TiB. The scrub checks the rest. 0: always check everything, which takes seconds per gigabyte.
  start_check_bytes: 67108864
  # The scrub reads and authenticates the database and the Raft log in the background, at this rate:
  # 64 KiB to 4 GiB. The default is 30 GB an hour.
  scrub_bytes_per_second: 8388608
  # The pause between two scrub passes, 100ms to 366d.
  scrub_interval: 1d

# The audit log (docs/operations/audit.md). The cluster records whatever any node's file requests. To
# record less, change every file and run `strongroom audit apply-policy`.
audit:
  # Record every write, login, denial, and administrative action. `strongroom cluster init` writes true.
  enabled: false
  # Also record reads of keys with these prefixes, at most 64; "" matches all. Each such read costs a commit.
  read_prefixes: []
  # How long entries are kept. The default is six years.
  retention: 2192d
  # Above three quarters of this size, the oldest entries are moved to the backup targets. The full
  # size is the largest share of one identity. No entry is deleted to meet the budget.
  # 0: half of the size that the disk or storage.quota_bytes allows the database.
  budget_bytes: 0

# Login policy, once authentication is enabled (docs/operations/users.md). The leader's values apply to
# the cluster, so use the same on all members.
auth:
  # Authentication is always on: this node serves no records without it, the leader enables it, and
  # `auth disable` is rejected. The user root is created without a password: a client certificate with
  # that common name is the administrator. `strongroom cluster init` writes true.
  required: false
  # The minimum length of new passwords, at most 128. Unless it is 0, common passwords and the user's name
  # are rejected too. `strongroom cluster init` writes 12.
  password_min_length: 0
  # How many of lowercase letters, uppercase letters, digits, and other characters a new password must use,
  # 0 to 4. `strongroom cluster init` writes 3.
  password_min_classes: 0
  # A user is locked out after this many consecutive wrong passwords, at most 1000. 0: never.
  max_login_attempts: 10
  # How long a lockout lasts, 1s to 1d. `strongroom user unlock` lifts a lockout early.
  lockout_duration: 15m
  # A token expires when it has not been used for this long, 1s to 365d.
  token_idle_timeout: 15m
  # A token expires at this age even if it is in use, 1s to 365d.
  token_max_age: 1d
  # How long this node serves users after it last confirmed with a quorum that its permissions are current,
  # 1s to 365d. A node that is cut off serves stale reads, also to a revoked user, for at most this long.
  max_staleness: 15s

# The values below a subject are encrypted with that subject's own key, which `strongroom erase` destroys
# (docs/operations/erasure.md).
erasure:
  # Up to 16 patterns, in which a star matches one segment between slashes. Once any node has configured
  # a pattern, the cluster keeps it permanently.
  subjects: [] # such as ["person/*/"]
  # An erased subject is hidden at once. Its key is destroyed after this time, or when a second name in
  # cluster.administrators confirms. Until then the erasure can be canceled. With 0, one administrator can
  # make all backups of all subjects unreadable in seconds. Use the same value on every node.
  grace_period: 7d

# The log goes to standard error. It never contains record keys, values, or secrets.
log:
  level: info # the lowest level that is logged: debug, info, warn, or error
  format: logfmt # the format of each line: logfmt or json

# Encrypted and signed full backups, and incremental backups between them, are uploaded to the targets.
# Without this section nothing is backed up. Use the same section on all nodes: one of them makes each
# backup, and another takes over if it fails.
# backup:
#   # Files with the public parts of 1 to 8 recovery keys (`strongroom key generate recovery`). Any one of
#   # the private keys is enough to restore, without any node. Required.
#   recovery_keys:
#     - /etc/strongroom/recovery.pub
#   # A target or a standby in another region, or without a region, is rejected. Default: any region.
#   allowed_regions: [eu-central-1, eu-west-3]
#   # When full backups are made: at up to 24 ascending times of day in UTC.
#   # The default is five a day. A missed backup is made as soon as a node is available.
#   full_times: ["01:00", "06:00", "11:00", "16:00", "21:00"]
#   # The interval between full backups, 1s to 7d, instead of full_times.
#   # full_interval: 4h48m
#   # The schedule is shifted by up to this much, 0 to 1h. The offset is derived from the cluster's names,
#   # so that clusters that share a target do not upload at the same time.
#   jitter: 30m
#   # The interval between incremental backups, 200ms to 1d. About this much is lost with all zones (the RPO).
#   incremental_interval: 10s
#   # Another node takes over a backup whose claim has not been renewed for this long, 1s to 1h.
#   claim_timeout: 30s
#   # After each full backup, the node that made it downloads it, restores it below its data directory,
#   # and compares the result (decision 0022). This temporarily needs three times the backup's size on
#   # disk; with less, the test is postponed and a metric reports that. Results of
#   # `strongroom backup test` on another machine are imported even if this is disabled.
#   restore_test:
#     enabled: true # whether the nodes run restore tests
#     min_interval: 0 # the shortest time between two tests of one target, 0 to 7d
#   # The full backups that are kept: the last few, and one for each of the most recent days, months, and
#   # years that have any (the newest, or the newest tested one). The newest tested backup and locked
#   # objects are always kept. Incremental backups and their full backup are kept for incremental_days, so
#   # that any time in that period can be restored, and longer while no newer full backup is tested.
#   retention:
#     last: 10 # the most recent full backups, 1 to 500
#     daily: 14 # days with one full backup each, 0 to 400
#     monthly: 12 # months with one full backup each, 0 to 400
#     yearly: 10 # years with one full backup each, 0 to 100
#     incremental_days: 35 # days of point-in-time restore, 0 to 36500
#   # 1 to 8 targets, each of which gets every backup. The backup catalog identifies a target by its name:
#   # after a rename, a new series starts beside the existing backups.
#   targets:
#     - name: paris # identifies the target in the catalog and in metrics
#       url: s3://records-backups/strongroom # s3://BUCKET/PREFIX, or file:///DIRECTORY
#       region: eu-west-3 # the target's region, also used to sign requests; default us-east-1
#       # The server. Default: https://s3.REGION.amazonaws.com. Only a loopback address may use http://.
#       endpoint: https://s3.eu-west-3.example
#       virtual_host: false # true: https://BUCKET.HOST/KEY instead of https://HOST/BUCKET/KEY
#       # A file like ~/.aws/credentials, readable by its owner only, or a command that prints credentials.
#       # Without either: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and AWS_SESSION_TOKEN from the
#       # environment, or else the AWS role of the pod, the task, or the instance.
#       credentials_file: /etc/strongroom/paris.credentials
#       profile: default # the section of credentials_file
#       # A command that prints credentials in the format of AWS's credential_process.
#       # credentials_command: /usr/local/bin/paris-credentials
#       storage_class: STANDARD_IA # the storage class of uploaded objects; default: the bucket's
#       # If the bucket belongs to another account, its owner can read the backups only with a suitable
#       # ACL: bucket-owner-full-control, bucket-owner-read, private, or none to send no ACL.
#       acl: bucket-owner-full-control
#       sse: none # server-side encryption, in addition to Strongroom's: none, aes256, or kms
#       # sse_kms_key: KEY # the key for sse: kms; default: the bucket's
#       # Object lock prevents the deletion of a backup for object_lock_days, even by this cluster. The mode
#       # is none, governance, or compliance. The bucket must have been created with object lock.
#       object_lock_mode: governance
#       object_lock_days: 30 # how long a backup is locked, 1 to 36500; only with a mode
#       # Subject keys must never be locked. If the bucket locks objects by default, they need another
#       # location. The other settings of this target apply to it too.
#       # subject_keys_url: s3://records-keys/strongroom
#       checksum_sha256: true # make the server store a checksum too
#       # proxy: http://proxy.zone-a.example:3128 # an http://, https://, or socks5h:// proxy
#       # ca_file: /etc/strongroom/paris-ca.crt # the CAs of the server; default: the system's
#       bytes_per_second: 0 # the limit for each of full backups, incremental backups, and restore tests; 0: no limit
#       upload_concurrency: 3 # parts that are uploaded at once, 1 to 8; default 3
#       # The size of an upload's parts, 5 MiB to 64 MiB; default 8 MiB. A full backup has at most 10,000.
#       part_bytes: 8388608
#       connect_timeout: 10s # the time to establish a connection, 100ms to 10m; default 10s
#       stall_timeout: 30s # a request fails after this long without data, 100ms to 10m; default 30s
#       max_attempts: 6 # attempts for each request, 1 to 100; default 6
#     - name: vault # mounted storage
#       url: file:///mnt/vault/strongroom # the directory must exist
#       region: eu-central-1 # not verified
