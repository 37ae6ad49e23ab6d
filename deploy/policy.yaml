# The policy of a Strongroom cluster: the settings that are the same on every node. This file lists every
# key, with its default if it has one. A new cluster reads it from cluster.initial_policy. Afterward, change
# it with `strongroom policy apply FILE`: see docs/operations/policy.md.

# Who operates the cluster, and how it is checked.
cluster:
  # Up to 9 preferred zones for the leader, best first. A leader elsewhere transfers leadership to a
  # voter there that has been healthy for a while. Default: no preference.
  # preferred_zones: [a, b]
  # Up to 64 common names of the client certificates that may change members, drain nodes, move the
  # leader, set alarms, compact, and manage backups. By default the role root may, or without
  # authentication every client. Only these names can confirm a pending action, so list at least two.
  # administrators: [operations]
  # Up to 256 bindings of a name to a key, as `strongroom cert binding` prints them. A name can have several.
  # The cluster rejects a certificate with such a name and another key, so the CA cannot issue that identity.
  # Bind every administrator. Any change is a pending action. Default: the CA alone decides.
  # public_keys: ["operations=sha256:5f1c0de2a7b94c3e8d6f0a1b2c3d4e5f60718293a4b5c6d7e8f9012345678abc"]
  # Up to 64 common names that may seal a node; never the name of a node. Default: the names in
  # administrators. Without either list, no client can seal.
  # sealers: [security-officer]
  # The public parts of 1 to 8 keys from `strongroom key generate recovery`, written like backup.recovery_keys.
  # A restore or a recovery that one of them has signed stops this cluster for good. Default: the recovery
  # keys. Set this to leave out a recovery key that a test machine has, or if the cluster makes no backups.
  # takeover_keys: [/etc/strongroom/recovery.pub]
  # How many zones the cluster must be able to lose, 0 to 4. Membership changes and drains that would
  # reduce the tolerance below this, or below 1, are rejected unless they are forced. With protected keys, not even
  # a forced removal of a running member may leave fewer than twice this many replicas plus one.
  zone_failure_tolerance: 1
  # How often the leader makes all members compare their state, 1s to 1d.
  consistency_check_interval: 1m

# A member whose data is lost, corrupt, or diverged repairs itself from the others. This section needs feature level 2.
# repair:
#   # How often each member may do so in 24 hours, 0 to 16. With 0, an administrator must rebuild it.
#   max_per_day: 3

# Keys are rotated at their max_age or max_uses, where 0 means never, or with `strongroom key rotate`.
encryption:
  # Each node has its own master key.
  master_key:
    # A node cannot generate a master key. At this age it checks the source for a new key every hour,
    # and reports the key as overdue until it finds one.
    max_age: 365d
  # A use is one encrypted record or log frame. Each node lowers both limits by up to a tenth, so that
  # the nodes do not rotate at the same time.
  data_key:
    max_age: 365d # the age at which the key is rotated
    max_uses: 4294967296 # the number of uses at which it is rotated
    # How long after an erasure it is rotated, if the node has had an index. This removes erased values
    # from the pages of the database. 0 means never.
    erasure_delay: 20d
  # The backup secret encrypts and signs backups; a use is one backup. Each
  # rotation changes the fingerprint, and --signed-by with an old fingerprint finds only old backups.
  # Set max_age only if an operator records each new fingerprint.
  backup_secret:
    max_age: 0 # the age at which the secret is rotated
    max_uses: 100000000 # the number of uses at which it is rotated

# Limits on requests and identities.
client:
  # The largest write that the cluster accepts, 65536 to 3670016 (etcd's --max-request-bytes).
  # Kubernetes can send objects of up to 3 MiB. `strongroom cluster init` writes 3670016.
  max_request_bytes: 1572864
  # The most operations in a branch of a transaction, and the most comparisons, 128 to 4096 (etcd's
  # --max-txn-ops). `strongroom cluster init` writes 4096.
  max_txn_ops: 128
  # How much one identity may take of the space that the others leave, up to 99
  # (docs/operations/shares.md). 0 turns off all limits per identity, including those on time.
  share_percent: 75

# The size and the history of the database.
storage:
  # Puts are rejected when more of the database than this is in use. 0: only the disk limits it.
  quota_bytes: 0
  # How much history is kept: a duration of up to 366d, or a number of revisions. Set at most one. With
  # 0 for both, only clients compact. The leader compacts every hour, or every tenth of the duration if
  # that is shorter, or every 5 minutes by revisions.
  history_retention: 30d
  # The number of revisions that are kept, instead of history_retention.
  history_retention_revisions: 0
  # Keys whose versions no compaction removes (docs/operations/retention.md). At most 16 entries. Every
  # change but a longer period is a pending action.
  # retention:
  #   - keys: person/*/ # a prefix, in which a star matches one segment
  #     period: 8y # after a subject's last write, until `strongroom erase due` lists it
  # Compress values of 128 bytes to 64 KiB with a dictionary (docs/operations/compression.md). At most 32
  # entries, of which the first that matches a key applies. Stored values stay readable after any change.
  # dictionaries:
  #   # A key prefix, in which a star matches one segment. Required.
  #   - keys: person/*/
  #     # The name that was given to `strongroom dictionary add`. Required.
  #     name: fhir
  #     # The version that this command printed. Required.
  #     version: 1

# The audit log (docs/operations/audit.md).
audit:
  # Record every write, login, denial, and administrative action. `strongroom cluster init` writes true.
  enabled: false
  # Also record reads of keys with these prefixes, at most 64; "" matches all. Each such read costs a commit.
  # A star is any one segment, as in tenant/*/person/.
  # These keys are protected: even the role root needs a grant for them (docs/operations/users.md).
  read_prefixes: []
  # An alert fires if one identity reads more different subjects than this in an hour, up to 300000.
  # No read is rejected. 0 disables the alert.
  max_subjects_per_hour: 1000
  # How long entries are kept. The default is six years. An entry about a held or retained subject is kept
  # beyond that, and so are all later ones.
  retention: 2192d
  # Above three quarters of this size, the oldest entries are moved to the backup targets. A size that
  # is set is also the largest share of one identity. No entry is deleted to meet the budget.
  # 0: half of the database's usable size.
  budget_bytes: 0

# The login rules, once authentication is enabled (docs/operations/users.md).
auth:
  # Authentication is always on: the policy enables it, no node serves records without it, and
  # `access auth disable` is rejected. The user root is created without a password: a client certificate with
  # that common name is the administrator. `strongroom cluster init` writes true.
  required: false
  # With optional, a client without a certificate can log in with a password, and can do nothing before
  # that. It needs auth.required: see docs/operations/without-certificates.md.
  client_certificates: required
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
  # How long a node serves users after it last confirmed with a quorum that its permissions are current,
  # 1s to 365d. A node that is cut off serves stale reads, also to a revoked user, for at most this long.
  max_staleness: 15s
  # One administrator can read one subject without a grant: `strongroom access emergency open`.
  emergency_access:
    max_duration: 4h # how long it stays open, up to 1d; 0 disables emergency access
    max_per_day: 3 # how many one administrator can open in 24 hours, 1 to 32
  # Up to 8 identity providers whose tokens the cluster accepts (docs/operations/identity-providers.md).
  # They require auth.required and cluster.administrators.
  # issuers:
  #   - name: corp # its accounts are named oidc:corp:ACCOUNT
  #     issuer: https://login.example.org/realms/care # exactly the claim `iss`
  #     audience: strongroom # what the claim `aud` of a caller's token must include
  #     end_user_audiences: [care-app] # the audiences of the tokens that applications pass along; up to 32
  #     algorithms: [RS256] # out of RS256, PS256, and ES256, and the same with 384 and 512
  #     # Where the discovery document is, unless that is below `issuer`.
  #     # discovery_url: https://login.internal.example.org/.well-known/openid-configuration
  #     # keys_url: https://login.example.org/keys # the URL of the key set, instead of discovery
  #     # keys: '{"keys": [...]}' # the key set itself, for a provider that the nodes cannot reach
  #     # ca: "-----BEGIN CERTIFICATE-----..." # the CAs of those URLs, as PEM text; default: the node's
  #     account_claim: sub # the claim that names the account, which its owner must not be able to change; default sub
  #     token_type: at+jwt # the required header `typ`; by default, JWT, at+jwt, JOSE, or none
  #     max_token_lifetime: 1d # a token that was issued for longer is rejected; 1s to 30d
  #     refresh_interval: 30s # how often the leader fetches the keys, 1s to 1h
  #     outage_extension: 0 # how long tokens outlast their expiry while those fetches fail, 0 to 1d
  #     required_claims: # up to 8 conditions for every token, also an end user's
  #       - claim: amr # a name, or a JSON Pointer such as /realm_access/roles
  #         value: mfa # what the claim must be or contain
  #     rules: # up to 64; a caller's token must match at least one
  #       - claim: groups # as in required_claims; `scope` and `scp` are lists of words
  #         value: ward-systems # what the claim must be or contain
  #         roles: [care] # up to 8 roles that the token then has
  #         administrator: false # whether its holder is an administrator
  #         end_users_only: false # whether it matches only the tokens that applications pass along
  #     # The administrators who can be the other side when an account requests or confirms an action.
  #     people:
  #       - certificate: root # a name in cluster.administrators
  #         accounts: [f81d4fae] # all accounts of that person at this issuer, up to 8
  #     # Lets its accounts use the console port, regardless of client_certificates (docs/operations/console-setup.md).
  #     console:
  #       client_id: strongroom-console # a public client that uses PKCE
  #       authorization_url: https://login.example.org/authorize # the provider's authorization_endpoint
  #       token_url: https://login.example.org/token # its token_endpoint, which must allow CORS
  #       scope: openid # the scopes to request, separated by spaces
  #       resource: https://strongroom.example.org # for a provider that selects the audience by RFC 8707; default: none

# Users and roles (docs/operations/users.md). Applying the file makes each one that it names exactly as declared,
# as the commands `strongroom user` and `role` would. `strongroom policy show` does not print them.
# access:
#   # Up to 256 users, within the policy's limit of 1024 fields.
#   users:
#     - name: care # the name in its certificate
#       roles: [care] # roles of this file, or the built-in root, audit, privacy-officer, compact, and export
#       # Whether it may have a password, which `strongroom user passwd` then sets. With false, its password is cleared.
#       password: false
#   # Up to 256 roles. Each list has key prefixes, and "" is all keys. A star is any one segment. In the first four
#   # lists, a segment can also be a claim of the caller's identity token, as in "tenant/{org}/".
#   roles:
#     - name: care # up to 64 bytes
#       read: [codes/] # its users may read these keys
#       write: [inbox/] # they may write these
#       readwrite: [person/] # they may read and write these
#       erase: [person/] # they may request and cancel the erasure of these subjects
#       require_attribution: [person/] # their calls on these keys must name an end user and a purpose
#       require_verified_end_user: [person/] # the same, and they must have that end user's identity token
#       require_permitted_end_user: [person/] # the same, and that end user's own roles must permit the call
#   # Delete all users and roles that this file does not name, except root.
#   prune: false

# Indexes that are created unless they exist (docs/modeling-records.md). Only `strongroom index drop` removes one.
# indexes:
#   - name: nhs # up to 64 letters, digits, and "-_."
#     keys: person/*/Patient # the records, with a star for one segment
#     fields: # up to 4, in the order in which the index sorts
#       - paths: ["$.identifier[*].value"] # up to 4 in JSONPath; the first that selects a value is used
#         type: plain # for strings and numbers; `ignore_case` for the same without case; or `time`
#     unique: true # whether a write that gives two records the same values is rejected; false by default
#     unique_within: person/*/ # compare only records below the same match of this start of `keys`; all by default
#     allow_empty: false # whether the status omits the notice that a new index has no records yet; only at its creation

# The values below a subject are encrypted with that subject's own key, which `strongroom erase` destroys
# (docs/operations/erasure.md).
erasure:
  # Up to 16 patterns, in which a star matches one segment between slashes. A pattern cannot be removed.
  # All keys that begin like a pattern, up to its first star, are protected (docs/operations/users.md).
  subjects: [] # such as ["person/*/"]
  # An erased subject is hidden at once. Its key is destroyed after this time, or when a second name in
  # cluster.administrators confirms. Until then the erasure can be canceled. A policy that weakens protection and
  # `takeover discard` wait in the same way. With 0, one administrator can change any
  # setting, and make all backups of all subjects unreadable in seconds.
  grace_period: 7d
  # The time within which an erasure must be able to complete, from its request, 1s to 730d. A policy is rejected if
  # grace_period and backup.subject_keys.lock add up to more. Default: 30d, or 14d more than a long grace_period.
  # deadline: 30d

# Who may approve an erasure, a purge, the release of a hold, or a shorter retention. This section needs feature level 2.
# approval:
#   # Up to 64 people. One who is an administrator or a privacy officer may approve the requests of any other, even if both
#   # have signed in at an identity provider. The request then takes effect after a new grace period. Changing this list
#   # takes the certificates of two administrators.
#   approvers:
#     - name: Dana Reyes # for people who read this file
#       # All certificates and accounts of this person, up to 8.
#       identities: [dana, "oidc:corp:dana"]
#   # How many subjects that no retention covers can be hidden without an approver on one day in UTC, 0 to 100000000.
#   unapproved_erasures_per_day: 100

# What people attest for the compliance report, about controls that the cluster cannot inspect. See docs/compliance.md. An
# attestation counts only if one administrator has applied it and another has confirmed it. This section needs feature level 2.
# attestations:
#   # The master keys are not stored with the data.
#   master_keys:
#     # What the two people have checked. The report prints it.
#     statement: The keys are in the Vault cluster in London, and only the nodes may use them.
#     # The last day of the attestation. It counts only within 400 days of that.
#     until: 2028-01-31
#   # Only the right people have the claims that the rules of the issuers name.
#   provider_accounts:
#     statement: The groups are reviewed each quarter. # as for master_keys
#     until: 2028-01-31 # as for master_keys
#   # Only trusted hosts can reach the client ports, which accept clients without a certificate.
#   client_network:
#     statement: A firewall admits only the application subnet. # as for master_keys
#     until: 2028-01-31 # as for master_keys
#   # A backup target is outside the region of the voters.
#   backup_region:
#     statement: The file server is in Dublin. # as for master_keys
#     until: 2028-01-31 # as for master_keys

# Encrypted and signed full backups, and incremental backups between them, are uploaded to the targets.
# Without this section nothing is backed up. One node makes each
# backup, and another takes over if it fails.
# backup:
#   # The public parts of 1 to 8 recovery keys (`strongroom key generate recovery`). Any one of the private
#   # keys is enough to restore, without any node. An entry is the key itself, or the absolute path of its
#   # file, which is read when the policy is loaded. Required.
#   recovery_keys:
#     - /etc/strongroom/recovery.pub
#   # A target or a member in another region, or a target without one, is rejected. Default: any region.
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
#   # The cluster's heartbeat at a target has the same timeout, but at most 30s.
#   claim_timeout: 30s
#   # After each full backup, the node that made it downloads it, restores it below its data directory,
#   # and compares the result (decision 0022). This needs disk space for a copy of the state. Above the
#   # database's usable size, the test may be postponed, and a metric reports that. Results of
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
#   # At a target with object lock, the subject keys are locked for this period, 0 to 365d, and at most for its
#   # object_lock_days. The lock is renewed until they are replaced, so each erasure takes up to this much longer.
#   # With 0, anyone who has the nodes' credentials can make the backups of all subjects unreadable.
#   subject_keys:
#     lock: 14d # the period of each lock
#   # A large store makes most of its scheduled backups consolidated ones, which have only the recent changes, and
#   # replace the incremental backups that they cover. Restore tests then take at most a twentieth of the time.
#   consolidation:
#     min_bytes: 1073741824 # the size of a full backup from which on a store is large
#     full_interval: 7d # the time between its full backups, up to 31d; 0: all scheduled backups are full ones
#   # 1 to 8 targets, each of which gets every backup. The backup catalog identifies a target by its name:
#   # after a rename, a new series starts beside the existing backups. Credentials are in each node's file.
#   targets:
#     - name: paris # identifies the target in the catalog and in metrics
#       # s3://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX, gs://BUCKET/PREFIX, or file:///DIRECTORY
#       url: s3://records-backups/strongroom
#       region: eu-west-3 # the target's region; S3 also signs requests with it, by default us-east-1
#       # The server. Default: that of AWS, Azure, or Google. Only a loopback address may use http://.
#       endpoint: https://s3.eu-west-3.example
#       virtual_host: false # true: https://BUCKET.HOST/KEY instead of https://HOST/BUCKET/KEY
#       storage_class: STANDARD_IA # the storage class of uploaded objects; default: the bucket's
#       # If the bucket belongs to another account, its owner can read the backups only with a suitable
#       # ACL: bucket-owner-full-control, bucket-owner-read, private, or none to send no ACL.
#       acl: bucket-owner-full-control
#       sse: none # server-side encryption, in addition to Strongroom's: none, aes256, or kms
#       # sse_kms_key: KEY # the key for sse: kms; default: the bucket's
#       # Object lock prevents the deletion of a backup for object_lock_days, even by this cluster. The mode
#       # is none, governance, or compliance. The bucket must have been created with object lock.
#       object_lock_mode: governance
#       object_lock_days: 30 # the period of a lock, which is renewed as needed, 1 to 36500; only with a mode
#       # If the bucket locks objects by default, or has soft delete, the subject keys need another location: a directory,
#       # or a bucket of the same kind. The other settings of this target apply to it too, and so does the lock if that
#       # bucket supports it.
#       # subject_keys_url: s3://records-keys/strongroom
#       checksum_sha256: true # make the server store a checksum too
#       # Only for s3:// on Cloud Storage, where no erasure is complete without it: states that soft delete is off
#       # where subject keys are or were stored, and that no soft-deleted subject key is left.
#       soft_delete_disabled: false
#       # Only for azure://, where allowed_regions requires it: the resource group of the storage account, and of
#       # that in subject_keys_url. Only Azure Resource Manager reports the region of an account.
#       # resource_group: /subscriptions/ID/resourceGroups/NAME
#     - name: vault # mounted storage
#       url: file:///mnt/vault/strongroom # the directory must exist
#       region: eu-central-1 # not verified

# Marks a policy in whose roles and audit.read_prefixes stars and claims are wildcards. Release 0.9.0 took them
# literally, and its policy keeps that meaning until you apply it again. Reading a file adds this where it is needed.
# notation: patterns
