# The configuration of one Strongroom node. This file lists every key, with its default if it has one.
# The settings of the entire cluster are in its policy: see policy.yaml.
# `strongroomd --config FILE --check` reports errors by line and key. Paths must be absolute.
# Durations have the units y, d, h, m, s, and ms, as in 500ms, 35d, or 4h48m. The file holds no secrets,
# only their locations. Many keys can change without a restart: see docs/operations/reload.md.

# The name of this node, which must be in cluster.members. Required.
name: n1

# Holds the Raft log, the database, and the keyring of this node. Required. It is created with mode
# 0700 if it is missing; its parent must exist. Each node needs its own directory.
data_dir: /var/lib/strongroom

# The memory that the node derives its budgets from, at least 256 MiB (docs/operations/sizing.md).
# The default and the maximum is the cgroup's limit or the machine's memory. Below 3 GiB, it also caps
# client.max_connections, unstable.memtable_bytes, and unstable.index_buffer_entries. With 512 MiB or more,
# set it to half of the memory to allow for floods from clients with credentials.
# memory_limit_bytes: 268435456

# The keys of this node. The policy has the ages at which they are rotated.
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
    # How often the node checks that the command still works, rounded up to a minute. 0: never.
    # After a failure, it checks every minute. A blocked key rotation retries it at least this often.
    check_interval: 5m
  # The rate at which the database is re-encrypted with a new data key.
  reencrypt_bytes_per_second: 8388608

# All initial members must have the same name and members here, in any order. Cluster and
# member IDs are derived from the names, so a node cannot be started on another cluster's data by
# mistake. Names, zones, and regions have 1 to 63 characters of a-z, 0-9, and '-'.
cluster:
  name: records # identifies the cluster in metrics and backups; required
  # 1 to 9 members. Three members in three zones tolerate the loss of one zone. Required.
  members:
    - name: n1 # the member's name, which its certificate must have; see peer.certificate_names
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
  # data_dir and the permission of `strongroom node permit-bootstrap`: see
  # docs/operations/bootstrap.md.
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
  # The policy of a new cluster, in the format of policy.yaml. It must be the same on all initial members.
  # A running cluster ignores it; only `takeover restore`, `takeover recover`, and `cluster import-etcd` read it
  # later. Default: none, so a new cluster gets the default policy, without authentication.
  # initial_policy: /etc/strongroom/policy.yaml
  # Up to 64 common names that may promote this node's region to a new cluster, which stops the old one
  # for good (docs/operations/failover.md). Administrators are not included. Required if a member has a
  # region. This list is the way in without a quorum, so it is not in the policy. A node stops
  # only for a promotion by a name in its own list.
  # failover_operators: [failover]
  # Pending actions that this voter confirms in place of a second administrator, by their codes from
  # `strongroom pending list --json` (docs/operations/policy.md). A code matches only one action, so
  # an old entry has no effect. Default: none.
  # confirmed_actions: [4-9f2c61d07be3a548]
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
    # Revocation lists of those CAs, in PEM. What one voter's list revokes is revoked on all nodes. Every
    # port has this key and crl_expired. Default: none.
    # crl: /etc/strongroom/tls/ca.crl
    # When a list has expired: reject new connections with certificates from its CA, or only warn.
    crl_expired: reject
  # Event loop threads, 0 to 8. 0: one for every two cores, but at most one for every 256 MiB of memory.
  threads: 0
  # Open connections, 1 to 10000, of about 100 KiB each. Further ones are closed immediately. One host
  # can use three quarters of them. The node needs this many open files plus 704 (LimitNOFILE).
  max_connections: 10000
  # The addresses or networks of load balancers that send the PROXY protocol, up to 64. Their connections
  # to this port and to the console must begin with its header, whose client address is then audited
  # (docs/operations/load-balancer.md).
  # trusted_proxies: [10.0.4.0/28]
  # A call that waits this long for the other members times out, 100ms to 10m. The time spent reading
  # is not limited. As in etcd, the default is 5s plus two election timeouts, which outlasts an election.
  request_timeout: 7s
  # How long open calls may take to finish and to send their responses during a shutdown, 0 to 10m.
  # Above 20s, also raise the grace period of a container, which is 60s in the chart and in the Compose file.
  drain_timeout: 10s
  # How often an idle watch with progress_notify gets a progress notification, 100ms to 1d. Up to a
  # tenth is added at random.
  watch_progress_interval: 10m

# The peer port: mutual TLS 1.3. Each certificate has a name of its member in the SAN.
peer:
  listen: 0.0.0.0:2380 # the address that members connect to; required
  tls: # required; may be the same files as for the client port
    certificate: /etc/strongroom/tls/n1.crt
    private_key: /etc/strongroom/tls/n1.key
    ca: /etc/strongroom/tls/ca.crt
  # Up to 32 rules for the DNS name or URI that a member's certificate must have, the same on all nodes.
  # {name} is the member's name, and a rule that starts with NAME= is for that member only. No unrelated
  # host may match a rule (docs/operations/company-ca.md). Default: the member's name is the DNS name.
  # certificate_names:
  #   - "{name}.records.example"
  #   - n3=db17.example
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
  # A starting node must contact every other voter before it votes or follows a leader, because its disk
  # may have been rolled back. After this time, at most 1d, it continues without the missing voters and
  # raises an alert. With 0, one unreachable voter blocks every node that restarts.
  # See docs/operations/rollback.md.
  rollback_timeout: 10s
  # How much applied log is kept for lagging members: up to 1 TiB, but never more than a quarter of the
  # disk. A member that is further behind gets a snapshot.
  log_retention_bytes: 1073741824
  # The same limit in entries, up to 1,000,000,000. 0: no limit.
  log_retention_entries: 2000000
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

# The console port, for the browsers of privacy officers (docs/operations/console-setup.md). It always uses TLS.
console:
  # The address to listen on. Default: none, and the console is off.
  # listen: 0.0.0.0:2383
  # Up to 16 origins at which browsers reach the console of any node. The page continues at another one if
  # its node fails. Requests for other hosts are rejected, except for 127.0.0.1, localhost, and [::1].
  # urls: ["https://n1.example.org:2383", "https://n2.example.org:2383"]
  # A server certificate that browsers trust, from any CA. Default: that of client.tls, whose CA and
  # revocation lists verify client certificates in either case.
  # certificate: /etc/strongroom/tls/console.crt
  # The key of that certificate.
  # private_key: /etc/strongroom/tls/console.key
  # The page signs its user out after this long without input, 5s to 8h.
  idle_timeout: 15m

# The database and its integrity checks.
storage:
  # With less free space than this, on the disk or inside the database file, puts are rejected. Deletes,
  # compaction, and reads continue. 0 to 1 TiB (docs/operations/space.md).
  disk_reserve_bytes: 268435456
  # This node compresses values of at least this size, each on its own, before it proposes them. Smaller
  # ones cost more to read than they save. 0: off; docs/security.md describes what a compressed size
  # reveals. At most 4 MiB. Members may differ, and all of them read compressed values.
  # The policy's storage.dictionaries apply regardless.
  compression_min_bytes: 4096
  # Startup checks every page of a database up to this size, and this much of the Raft log; at most
  # 1 TiB. The scrub checks the rest. 0: always check everything, which takes seconds per gigabyte.
  start_check_bytes: 67108864
  # The scrub reads and authenticates the database and the Raft log in the background, at this rate:
  # 64 KiB to 4 GiB. The default is 30 GB an hour.
  scrub_bytes_per_second: 8388608
  # The pause between two scrub passes, 100ms to 366d.
  scrub_interval: 1d

# The log goes to standard error. It never contains record keys, values, or secrets.
log:
  level: info # the lowest level that is logged: debug, info, warn, or error
  format: logfmt # the format of each line: logfmt or json
  # A call that takes at least this long is logged as a warning, with the time in each stage, 0 to 10m.
  # 0 turns that off (docs/operations/slow-calls.md).
  slow_call_threshold: 250ms

# Internal tuning, which few nodes need. Any minor release may change or remove these keys: see docs/compatibility.md.
# unstable:
#   # How often timeouts are checked, 5ms to 1s, and at most a third of raft.election_timeout.
#   tick_interval: 50ms
#   # While eight or more writes are in progress, a write may wait this long to share a log entry with
#   # others, 0 to 20ms. A write sent to a follower may wait there and again on the leader. 0 gives the
#   # lowest latency, and uses more CPU.
#   commit_delay: 1ms
#   # The size of a log segment file, 64 KiB to 1 GiB. Smaller segments free the disk in smaller steps.
#   log_segment_bytes: 16777216
#   # The log is written with direct I/O in 512-byte sectors if the disk supports that. Some disks with
#   # larger sectors do it slowly. If log syncs are slow, try true.
#   log_buffered_io: false
#   # The address space reserved for the database file, and so its maximum size, 64 MiB to 64 TiB. It
#   # uses neither memory nor disk. Default: 8 TiB, or less, with a warning, if the address space is smaller.
#   # max_db_bytes: 8796093022208
#   # Applied changes are buffered in memory, and flushed in one transaction at this many entries, 16 to
#   # 1000000, or after 2s. Until then the Raft log makes them durable.
#   memtable_entries: 25000
#   # The buffered changes are also flushed at this size, 64 KiB to 4 GiB. The node uses up to twice this much memory.
#   memtable_bytes: 33554432
#   # From this many subjects on, 1 to 16777216, the leader looks for those that neither the history nor a
#   # backup has anymore, and removes them. Default: an eighth of the node's capacity.
#   # sweep_min_subjects: 2097152
#   # The database index is updated in batches of this many entries, 16 to 10000000. Larger batches write
#   # less per change, but take 300 bytes of memory per entry and make startup slower.
#   index_buffer_entries: 200000

# How this node reaches the backup targets of the policy. A target that needs none of these keys needs no entry.
# backup:
#   # 1 to 8 entries. One that the policy does not have is ignored, so credentials can be installed first.
#   targets:
#     - name: paris # the name of the target in the policy
#       # A file like ~/.aws/credentials, readable by its owner only, or a command that prints credentials.
#       # Without either: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and AWS_SESSION_TOKEN from the
#       # environment, or else the AWS role of the pod, the task, or the instance.
#       credentials_file: /etc/strongroom/paris.credentials
#       profile: default # the section of credentials_file
#       # A command that prints credentials in the format of AWS's credential_process.
#       # credentials_command: /usr/local/bin/paris-credentials
#       # proxy: http://proxy.zone-a.example:3128 # an http://, https://, or socks5h:// proxy
#       # ca_file: /etc/strongroom/paris-ca.crt # the CAs of the server; default: the system's
#       bytes_per_second: 0 # the limit for each of full backups, incremental backups, and restore tests; 0: no limit
#       upload_concurrency: 3 # parts that are uploaded at once, 1 to 8; default 3
#       # The size of an upload's parts, 5 MiB to 64 MiB; default 8 MiB. A full backup uses at least 1/8,000 of the database.
#       part_bytes: 8388608
#       connect_timeout: 10s # the time to establish a connection, 100ms to 10m; default 10s
#       stall_timeout: 30s # a request fails after this long without data, 100ms to 10m; default 30s
#       max_attempts: 6 # attempts for each request, 1 to 100; default 6

# How this node reaches the policy's auth.issuers while it is the leader. Up to 16 entries; the first match applies.
# Without one, it connects directly, and trusts the system's CAs.
# identity_providers:
#   - url: https://kubernetes.default.svc/ # the start of the URLs that this entry is for, up to a slash
#     token_file: /var/run/secrets/discovery/token # a bearer token, which is read again for each request
#     ca_file: /var/run/secrets/discovery/ca.crt # the CAs of the server, unless the issuer has `ca`
#     # proxy: http://proxy.zone-a.example:3128 # an http://, https://, or socks5h:// proxy
