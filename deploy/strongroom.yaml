# The configuration of one Strongroom node. Every field that there is, with its default where it
# has one and the reason for it. `strongroomd --config FILE --check` says what is wrong with a
# file, by line and field. Paths are absolute. The file holds no secrets, only where they are.
# Many fields can change while the node serves: docs/operations/reload.md.

# This node: one of cluster.members. Required.
name: n1

# Everything this node stores: the log, the state, the keyring. Required. Created with mode 0700
# when missing; its parent directory must exist. One node, one directory.
data_dir: /var/lib/strongroom

# The memory that the node derives its budgets from, at least 256 MiB (docs/operations/sizing.md).
# The default, and the upper bound, is the limit of its cgroup or the memory of the machine. Below
# 3 GiB, it also caps client.connections_max, storage.memtable_bytes, and storage.unindexed_entries.
# memory_limit_bytes: 268435456

# The master key (KEK) that wraps the node's keyring: 32 bytes, or 64 hexadecimal digits as
# `strongroom keygen` writes them. As with all secrets here, only its owner may be able to
# read it, or root and the group that root gave it to, as Kubernetes mounts secrets (mode 0440);
# otherwise the node refuses to start. Without this file nothing in data_dir can ever be read again.
kek_file: /etc/strongroom/kek
# Or a command for /bin/sh that prints the key within 30 s, such as the client of a KMS:
# kek_command: /usr/share/strongroom/master-key/aws-kms open /etc/strongroom/master.wrapped
# Or a credential that systemd gives to the unit:
# kek_credential: master.key
# Exactly one of the three is required. While the key changes, the source gives the new key in the
# first line and the old one in the second: docs/operations/keys.md.

# When keys change by themselves; 0: never. `strongroom key` changes them at any time.
keys:
  # A node cannot make a master key. After a year it asks the source each hour for a new one, and
  # reports the key as overdue until it gets one.
  master_age_ms: 31536000000
  # How often a node tests that its kek_command still works, rounded up to a minute; 0: never.
  master_check_ms: 300000
  # A data key seals for a year, or so many records and log frames. Each node takes up to a tenth
  # off both, so that not all begin at once.
  data_age_ms: 31536000000
  data_uses: 4294967296
  # The archive secret seals and signs for so long, or so many backups. The leader's settings count.
  # Each change gives a new fingerprint, and --signed-by with the old one sees only old backups. So set
  # an age only if somebody follows that.
  archive_age_ms: 0
  archive_uses: 100000000
  # How fast the state is copied under a new data key.
  reseal_bytes_per_second: 8388608
  # Key names are encrypted by Strongroom's own AES code, which uses the processor's AES instructions.
  # true: use OpenSSL for them too, as for everything else. The data is the same; reads are slower.
  openssl_only: false

# The cluster: the same on all nodes, in any order. Cluster and member ids are derived from these
# names, so that no node can be started against another cluster's data by mistake. Names and zones
# are 1 to 63 of a-z, 0-9 and '-'.
cluster:
  name: records # required
  # 1 to 9 members; three in three zones survive the loss of any one zone. Required.
  members:
    - name: n1 # also a DNS name in the SAN of its certificate
      zone: a # the zone it runs in
      peer_address: n1.zone-a.example:2380 # where the others reach it
      client_urls: # where clients reach it; up to 16, told to clients by MemberList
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
  # How long a node with an empty data_dir listens for members of an existing cluster before it takes
  # part in a bootstrap, 0 to 600000. A bootstrap also needs all of the members above, each with an
  # empty data_dir: see docs/operations/bootstrap.md.
  bootstrap_delay_ms: 5000
  # Only for a node that comes to a cluster which is there already: whom to ask for a place in it,
  # 1 to 9 of its members. "strongroom member add" (or etcdctl's) has made the place before. Then
  # members above has this node alone; the others, and the ids, are told. The host of each address
  # must be in that member's certificate. Once it has joined, data_dir has all that is needed, and
  # this section may stay or go.
  # join:
  #   peers:
  #     - n1.zone-a.example:2380
  #   # The one-time token that "strongroom member add" has printed, in a file that only its owner
  #   # may read. Left out for a place that was made without one.
  #   token_file: /etc/strongroom/join/token
  # Zones where the leader is wanted, the best first; up to 9. A leader elsewhere makes way for a
  # voter there that has been up and caught up for a while. Left out: it stays where it was elected.
  # preferred_zones: [a, b]
  # Who may change members, drain nodes, move the leader, set alarms, compact, and ship or forget
  # snapshots: common names of client certificates, up to 64. The same on all nodes. Left out, every
  # client may, and each start warns of it.
  # administrators: [operations]
  # Who may seal this node: common names, up to 64, and never that of a node. Left out: those in
  # administrators; without that list, nobody.
  # sealers: [security-officer]
  # How many zones the cluster is to be able to lose, 1 to 4: changes of members and drains that
  # would make it fewer are refused, unless they are forced. The same on all nodes.
  zones_min: 1
  # How often the leader has all members compare their state, 1000 to 86400000.
  replica_check_ms: 60000
  # After a clock jump or a downtime of over an hour, pruning and key rotation lag behind the wall
  # clock. To confirm that it is right, set this to the current time in milliseconds since 1970 and
  # reload. It has an effect only while the clock is within an hour of it. 0: none.
  clock_confirmed_ms: 0
  # The highest feature level that this node acts at, 1 to 6. Lower it only to stay compatible while
  # a cluster is being upgraded: at level 1 members cannot be changed, and below 3 nothing is shipped
  # off-site. Left out: all it knows. docs/operations/upgrade-notes.md lists the levels.
  # feature_level: 7

# The port for clients: gRPC over HTTP/2 over TLS 1.3. By default they need a certificate of the CA;
# its common name identifies them, or without one its SPIFFE ID, also in administrators and sealers.
client:
  listen: 0.0.0.0:2379 # required
  tls: # required
    # New files are taken within seconds, here and on the other ports, without a restart.
    certificate: /etc/strongroom/tls/n1.crt # PEM chain, the node's own first
    private_key: /etc/strongroom/tls/n1.key # PEM, readable by its owner only
    ca: /etc/strongroom/tls/ca.crt # PEM: trust anchors, roots or intermediates; several are fine
    # Revocation lists of those CAs, in PEM. Each port has these two fields. Default: no list.
    # crl: /etc/strongroom/tls/ca.crl
    # When a list has expired: refuse new connections with certificates of its CA, or only warn.
    crl_expired: refuse
    # Client port only. With optional, a client without a certificate can log in with a password,
    # and do nothing before that. It needs login.required. Read docs/operations/without-certificates.md.
    client_certificates: required
  # Event loops, a thread each, 0 to 8. 0: one for two cores, at most 8.
  loops: 0
  # Open connections, 1 to 10000, of about 100 KiB each. More are closed at once. One host gets three
  # quarters of them. They need as many open files, and 704 for the rest of the node (LimitNOFILE).
  connections_max: 10000
  # The largest write that this node accepts, 65536 to 3670016 (etcd's --max-request-bytes). Give all
  # members the same value. Kubernetes can send objects of up to 3 MiB.
  request_bytes_max: 1572864
  # A call that has waited for the other members for this long is answered with a timeout, 100 to
  # 600000. Reading takes as long as it takes, or as its client waits. When left out it is 5000 and
  # two election timeouts, as etcd's: a new leader is there before that.
  request_timeout_ms: 7000
  # At a stop, open calls get this long to finish, 0 to 600000.
  drain_timeout_ms: 10000
  # How often a watch without events hears how far it is, if its client asked for that (etcd's
  # progress_notify), 100 to 86400000. A tenth more, at random, is added.
  watch_progress_ms: 600000

# The port for the other members: TLS 1.3, certificates of the CA on both sides, each with the
# member's name as a DNS name in its SAN.
peer:
  listen: 0.0.0.0:2380 # required
  tls: # required; may be the same files as the client port's
    certificate: /etc/strongroom/tls/n1.crt
    private_key: /etc/strongroom/tls/n1.key
    ca: /etc/strongroom/tls/ca.crt
  # Without a word from the leader for one to two times this long, the others elect a new one,
  # 150 to 60000. 1000 tolerates regions that are far apart and disks that stall; 300 suits zones
  # of one region. The same on all nodes.
  election_timeout_ms: 1000
  # A node that starts must hear from every other voter before it follows a leader or votes, because its
  # disk may have been rolled back. After this time it continues without the missing voters and raises an
  # alert. 0: never; one unreachable voter then blocks every node that restarts. At most 86400000.
  # See docs/operations/rollback.md.
  rollback_timeout_ms: 10000
  # How often timeouts are looked at, 5 to 1000, at most a third of election_timeout_ms.
  tick_ms: 50
  # While eight or more writes are under way, a write may wait this long for others, so that they share
  # an entry of the log, 0 to 20. One that comes to a follower may wait there, and on the leader again.
  # 0 is for who has processors to spare, and counts each millisecond.
  commit_delay_ms: 1
  # Where members are, whatever the cluster says: only for when so many have moved that it cannot be told
  # any more (docs/operations/change-address.md).
  # places:
  #   - name: n2
  #     peer_address: 10.0.2.7:2380

# The port for people and Prometheus: /, /livez, /readyz, /health, /metrics over HTTP.
admin:
  # On anything but a loopback address tls is required.
  listen: 127.0.0.1:2381
  # As the client port's; with it a client certificate of the CA is required. Default: plain HTTP.
  # tls:
  #   certificate: /etc/strongroom/tls/n1.crt
  #   private_key: /etc/strongroom/tls/n1.key
  #   # A CA of its own, so that monitoring has no certificate that reads records.
  #   ca: /etc/strongroom/tls/monitoring-ca.crt
  # With tls: /livez and /readyz tell their status code, and no more, also to a client without a
  # certificate. The probes of Kubernetes have none.
  open_probes: false
  # Also serve these pages over plain HTTP at this loopback address, for a browser through ssh -L.
  # `strongroom init` sets it. Default: none.
  # loopback_listen: 127.0.0.1:2382

storage:
  # Address space for the database file, 64 MiB to 64 TiB: the most that it can ever grow to. It
  # takes neither memory nor disk. Left out, it is 1 TiB.
  # map_bytes: 1099511627776
  # Applied changes gather in memory and go to the database in one transaction at either bound, or
  # after 2 s; the log keeps them safe in between. 16 to 1000000 entries, 64 KiB to 4 GiB. Takes up
  # to twice this much memory.
  memtable_entries: 25000
  memtable_bytes: 33554432
  # The database's index is brought up to date in larger pieces of this many entries, 16 to
  # 10000000. More means less written per change, 300 bytes of memory for each, and a longer start.
  unindexed_entries: 200000
  # The Raft log is written past the page cache, in sectors of 512 bytes, where the disk takes that. Some
  # disks with larger sectors take it, but slowly. If the log's syncs are slow, try true.
  log_buffered: false
  # With less free space than this, on the disk or inside the database file, puts are rejected, and
  # deletes, compaction and reads go on, 0 to 1 TiB (docs/operations/space.md).
  disk_reserve_bytes: 268435456
  # Likewise when more of the database than this is in use. 0: only the disk limits it.
  quota_bytes: 0
  # How much history stays: the last so many milliseconds, up to a year, or the last so many revisions.
  # Set one of them at most; the default is 30 days. With 0 for both, only clients compact. The leader
  # compacts every hour, or after a tenth of that time if it is shorter, and every 5 minutes by
  # revisions. Give all members the same.
  keep_history_ms: 2592000000
  keep_history_revisions: 0
  # Files of the log, 64 KiB to 1 GiB. Deleted whole, so smaller ones free disk in smaller steps.
  log_segment_bytes: 16777216
  # How much log stays behind what the database has, for members that were away, 0 to 1 TiB.
  # It never takes more than a quarter of its disk.
  log_keep_bytes: 1073741824
  # And how many entries at most, 0 (no bound) to 1,000,000,000. Whichever comes first; a member that
  # was away for longer takes an image of the state instead.
  log_keep_entries: 2000000
  # A start checks all pages of a database up to this size, and so much of the log; up to 1 TiB. Beyond,
  # it checks what it needs and leaves the rest to the scrub. 0: always all, seconds for each gigabyte.
  start_check_bytes: 67108864
  # The scrub reads and authenticates the database and the log in the background. How fast at most,
  # 64 KiB to 4 GiB: by default 30 GB an hour.
  scrub_bytes_per_second: 8388608
  # From the end of one pass to the beginning of the next, 100 ms to a year.
  scrub_interval_ms: 86400000

# Who did what (docs/operations/audit.md). The cluster records all that any of its nodes asks for here. To
# record less, change every file and run `strongroom audit adopt`.
audit:
  # Every write, login, refusal and act of administration. `strongroom init` writes true.
  enabled: false
  # Also reads of the keys that begin with one of these, at most 64; "" is all. Such a read costs a commit.
  reads: []
  # How long entries are kept: six years.
  retention_ms: 189388800000
  # Above three quarters of this size, the oldest entries are moved to the backup targets.
  # While the log is larger, audited reads are throttled for each client. No entry is deleted for it.
  # 0: half of what the disk or storage.quota_bytes allows the database.
  budget_bytes: 0

# How users log in, once authentication is on (docs/operations/users.md). All nodes follow the rules
# of the one that leads: give all of them the same values.
login:
  # Authentication is always on: this node serves no records without it, the leader enables it, and
  # `auth disable` is rejected. The user root is created without a password: a client certificate with
  # that common name is the administrator. `strongroom init` writes true, and 12 and 3 for the next two.
  required: false
  # New passwords have at least so many characters, at most 128, and are no common ones. 0: any will do.
  password_length: 0
  # Of small letters, capitals, digits and others, a new password has at least so many kinds; 0 to 4.
  password_classes: 0
  # After so many wrong passwords in a row, at most 1000, a user is locked out. 0: never.
  attempts_max: 10
  # For how long; `strongroom user unlock` ends it early. 1 second to a day.
  lockout_ms: 900000
  # A token ends when nobody has used it for so long, and in any case at this age. 1 second to a year.
  token_idle_ms: 900000
  token_age_ms: 86400000

# A member that is further behind than the log reaches gets an image of the whole state.
image:
  # How fast this node sends images, over all of them, 1 MiB to 4 GiB a second; 0: as fast as it can.
  # What is left of disk and network is the clients'.
  bytes_per_second: 67108864

# Values below a subject are sealed under a key of its own, which `strongroom erase` destroys: see
# docs/operations/erasure.md. Up to 16 patterns. A star stands for one segment between slashes. The
# cluster keeps a pattern for ever once any node has named it.
erasure:
  subjects: [] # such as ["person/*/"]
  # An erased subject is hidden at once. Its key is destroyed after this time, or when a second name in
  # cluster.administrators confirms. Until then the erasure can be canceled. With 0, one administrator can
  # make all backups of all subjects unreadable in seconds. Use the same value on every node.
  grace_period_ms: 604800000

# Log lines go to standard error: times, members, causes; never keys, values or secrets.
log:
  level: info # debug, info, warn, error
  format: logfmt # or json

# Off-site: sealed, signed snapshots of the whole state go to these targets, and between them what
# has changed. Left out, nothing is shipped. The same on all nodes: one of them ships, whichever is
# free, and another one takes over if it dies.
# offsite:
#   # Files with the public halves of 1 to 8 recovery keys (`strongroom keygen --recovery`). Whoever
#   # has one of the private halves can restore without any node. Required.
#   recovery_keys:
#     - /etc/strongroom/recovery.pub
#   # Where data may lie: a target in another region, or one that does not say, is refused. Left
#   # out, anywhere.
#   regions_allowed: [eu-central-1, eu-west-3]
#   # When snapshots are made. Either times of the day, in UTC, up to 24, ascending; or every so
#   # many milliseconds, 1000 to 604800000. Left out, five a day: every 17280000. A snapshot that was
#   # missed is made as soon as a node is there again.
#   times: ["01:00", "06:00", "11:00", "16:00", "21:00"]
#   # every_ms: 17280000
#   # All times are moved by up to this much, 0 to 3600000, by a span that follows from the
#   # cluster's names, so that clusters that share a target do not ship at the same moment.
#   spread_ms: 1800000
#   # How often changes are shipped, 200 to 86400000: about what is lost when all zones are.
#   changes_every_ms: 10000
#   # Whoever ships and is not heard of for this long is succeeded, 1000 to 3600000.
#   claim_timeout_ms: 30000
#   # After each snapshot the node that shipped it fetches it back, restores it below its data
#   # directory, and compares (decision 0022). For a while that takes three times the disk that the
#   # snapshot has at the target; with less the drill waits, and a metric says so. With false, nobody
#   # knows whether what is shipped can be restored, unless `strongroom drill` is run elsewhere: what
#   # that finds is taken over either way.
#   drill: true
#   # At most so often for each target, 0 to 604800000; 0: after each snapshot.
#   drill_every_ms: 0
#   # Which snapshots stay: the newest; of each of the newest days, months and years that have any,
#   # the newest, or the newest that a drill has restored. The newest of these stays in any case, and
#   # so does what is under a lock. Changes stay for changes_days, with the snapshot that they are put
#   # on, so that any time since can be restored; and longer while no newer snapshot is proven.
#   retention:
#     last: 10 # 1 to 500
#     daily: 14 # 0 to 400
#     monthly: 12 # 0 to 400
#     yearly: 10 # 0 to 100
#     changes_days: 35 # 0 to 36500
#   # 1 to 8 of them; each gets everything. A target keeps its name: the cluster's catalogue knows it
#   # by that. Under a new one it begins anew, beside what is there.
#   targets:
#     - name: paris # 1 to 63 of a-z, 0-9 and '-'
#       url: s3://records-offsite/strongroom # s3://BUCKET/PREFIX
#       region: eu-west-3 # also what requests are signed for; default us-east-1
#       # Default: https://s3.REGION.amazonaws.com. Plain http:// is for loopback addresses only.
#       endpoint: https://s3.eu-west-3.example
#       virtual_host: false # true: https://BUCKET.HOST/KEY instead of https://HOST/BUCKET/KEY
#       # As ~/.aws/credentials, readable by its owner only; or a command that prints them. Neither:
#       # AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN of the environment, or else
#       # the AWS role of the pod, the task, or the instance.
#       credentials_file: /etc/strongroom/paris.credentials
#       profile: default
#       # credentials_command: /usr/local/bin/paris-credentials
#       storage_class: STANDARD_IA # default: the bucket's
#       # Where the bucket belongs to another account, its owner can read what is shipped only if this
#       # says so: bucket-owner-full-control, bucket-owner-read, private, or none for no word of it.
#       acl: bucket-owner-full-control
#       sse: none # encryption by the server, on top of ours: none, aes256 or kms
#       # sse_kms_key: KEY # with kms; default: the bucket's
#       # Object lock: nobody, this cluster included, can remove what was shipped before the days
#       # are over. none, governance or compliance; the bucket must have been made for it.
#       lock: governance
#       lock_days: 30 # 1 to 36500; with a lock only
#       # The subjects' keys must never be locked. If the bucket locks by default, they need another
#       # place. The other settings of this target hold for it, too.
#       # subject_keys_url: s3://records-keys/strongroom
#       checksum_sha256: true # have the target keep a checksum, too
#       # proxy: http://proxy.zone-a.example:3128 # or https://, socks5h://
#       # ca_file: /etc/strongroom/paris-ca.crt # default: the system's
#       bytes_per_second: 0 # at most, of snapshots, changes and drills each; 0: no limit
#       parts_parallel: 3 # 1 to 8
#       part_bytes: 8388608 # 5 MiB to 64 MiB; 10,000 of them are the largest snapshot
#       connect_timeout_ms: 10000 # 100 to 600000
#       stall_timeout_ms: 30000 # nothing moved for so long, 100 to 600000
#       attempts: 6 # of each request, 1 to 100
#     - name: vault # mounted storage
#       url: file:///mnt/vault/strongroom # a directory that is there
#       region: eu-central-1 # where it is, as you say
