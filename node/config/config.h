/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads a node's configuration from one YAML file, at startup and on reload. deploy/strongroom.yaml
 * documents every key, and schema.c has the ranges and defaults.
 */
#ifndef SR_NODE_CONFIG_CONFIG_H
#define SR_NODE_CONFIG_CONFIG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "base/log.h"
#include "node/config/backup.h"
#include "proto/limits.h"
#include "storage/encryption/master_key.h"
#include "storage/policy/policy.h"

struct sr_config_tls {
    char *certificate;
    char *private_key;
    char *ca;
    char *crl;      /* revocation lists; NULL: none */
    bool crl_warns; /* crl_expired is "warn", not "reject" */
};

struct sr_config_member {
    char *name;   /* [a-z0-9-], at most 63; see also peer.certificate_names */
    char *zone;   /* same syntax as name */
    char *region; /* likewise; NULL: none. See sr_config_region */
    bool standby; /* its role at the bootstrap; afterward, the membership has the role */
    char *peer_address;
    char **client_urls; /* https://host:port */
    unsigned client_urls_count;
    uint64_t id; /* derived: first 8 bytes of SHA-256 over cluster name and member name */
};

/* How this node reaches some URLs of the policy's issuers. All but `url` may be NULL. */
struct sr_config_provider {
    char *url;        /* a prefix that ends with a slash */
    char *token_file; /* a bearer token, which is read again for each request */
    char *ca_file;    /* unless the issuer has `ca` */
    char *proxy;
};

struct sr_config {
    char *name; /* of this node; it is in cluster.members */
    char *data_dir;
    uint64_t memory_limit_bytes; /* 0, the default: that of the cgroup or the machine */
    char *master_key_file;       /* exactly one of these three is set */
    char *master_key_command;
    char *master_key_credential;
    struct {
        uint64_t master_key_check_interval_ms; /* how often master_key_command is tested */
        uint64_t reencrypt_bytes_per_second;
    } encryption;
    struct {
        char *name;
        struct sr_config_member *members;
        unsigned members_count;
        /* NULL for an initial member. */
        struct sr_config_join {
            char **peers; /* host:port of members */
            unsigned peers_count;
            char *token_file; /* NULL: none is needed */
        } * join;
        char *initial_policy; /* a file; NULL: none */
        bool joined; /* members and id came from the cluster, not the file (node/cluster/join.h) */
        uint64_t joined_membership_epoch; /* with joined: as in struct sr_store_options */
        uint64_t joined_policy_epoch;
        char **failover_operators; /* identities that may promote a region; empty: none */
        unsigned failover_operators_count;
        char **confirmed_actions; /* confirmation codes (proto/confirmation_code.h) */
        unsigned confirmed_actions_count;
        unsigned bootstrap_delay_ms;
        uint64_t clock_confirmed_ms; /* since 1970 (base/clock.h); 0: none */
        unsigned max_feature_level;
        /* A hash of name and the members' names and roles; with joined, the cluster ID. Otherwise
         * only the data directory knows the cluster ID (node/datadir/datadir.h). */
        uint64_t id;
    } cluster;
    struct {
        char *listen;
        struct sr_config_tls tls;
        unsigned threads; /* 0: see sr_config_client_threads */
        unsigned max_connections;
        char **trusted_proxies; /* networks (base/text/ip_network.h) that send the PROXY protocol */
        unsigned trusted_proxies_count;
        unsigned request_timeout_ms;
        unsigned drain_timeout_ms;
        unsigned watch_progress_interval_ms;
    } client;
    struct {
        char *listen;
        struct sr_config_tls tls;
        struct sr_config_address_override {
            char *name;
            char *peer_address;
        } * address_overrides; /* take precedence over the addresses in the membership */
        unsigned address_overrides_count;
        char **certificate_names; /* rules (proto/certificate/name.h); none: the bare name */
        unsigned certificate_names_count;
    } peer;
    struct {
        char *listen;
        struct sr_config_tls *tls; /* NULL: plain HTTP, on a loopback address only */
        bool unauthenticated_probes;
        char *loopback_listen; /* a second listener, with plain HTTP; NULL: none */
    } admin;
    struct {
        char *listen; /* NULL: the console is off */
        char **urls;  /* the origins at which browsers reach any node's console */
        unsigned urls_count;
        char *certificate; /* this and the next are NULL to use those of client.tls */
        char *private_key;
        unsigned idle_timeout_ms;
    } console;
    struct {
        uint64_t disk_reserve_bytes;
        uint64_t compression_min_bytes; /* 0: values are not compressed */
        uint64_t start_check_bytes;     /* 0: startup checks everything */
        uint64_t scrub_bytes_per_second;
        uint64_t scrub_interval_ms;
    } storage;
    struct {
        unsigned election_timeout_ms;
        unsigned rollback_timeout_ms; /* 0: wait forever */
        uint64_t log_retention_bytes;
        uint64_t log_retention_entries;     /* 0: no limit */
        uint64_t snapshot_bytes_per_second; /* 0: no limit */
    } raft;
    struct {
        uint64_t max_db_bytes;
        uint64_t memtable_entries;
        uint64_t index_buffer_entries;
        uint64_t sweep_min_subjects; /* 0: depends on the memory */
        uint64_t memtable_bytes;
        unsigned tick_interval_ms;
        unsigned commit_delay_ms;
        uint64_t log_segment_bytes;
        bool log_buffered_io;
    } unstable; /* tuning, outside the compatibility promise */
    /* Only the names and the local settings: how this node reaches the policy's backup targets. */
    struct sr_config_target *target_access;
    unsigned target_access_count;
    struct sr_config_provider *identity_providers; /* the first match applies */
    unsigned identity_providers_count;
    struct {
        enum sr_log_level level;
        enum sr_log_format format;
        unsigned slow_call_threshold_ms; /* 0: no call is logged as slow */
    } log;

    /* Not from the node's file. The policy is that of cluster.initial_policy, or else the defaults,
     * until the node has replaced it with the cluster's (node/daemon/reload.h). */
    struct sr_policy policy;
    /* Why cluster.initial_policy must not become a cluster's policy; NULL: it may. Only a node that
     * starts no cluster loads such a file. */
    char *initial_policy_error;
    uint64_t policy_version;         /* 0: it is not the cluster's */
    struct sr_config_backup *backup; /* policy.backup with target_access; NULL: no backups */
};

/* Reads and validates @path, and the policy file that it names. The caller frees @ret with
 * sr_config_free. Errors: SR_NOT_FOUND, SR_IO, and SR_INVALID with the text "<file>:<line>: <key>:
 * <reason>". */
int sr_config_load(const char *path, struct sr_config **ret, struct sr_err *err);
/* The same, with the policy file @policy_path instead, unless that is NULL. */
int sr_config_load_with_policy(const char *path, const char *policy_path, struct sr_config **ret,
                               struct sr_err *err);
void sr_config_free(struct sr_config *config); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_config_free, struct sr_config *);
/* Sets the numbers and choices of a zeroed @config to their defaults, and allocates nothing. */
void sr_config_set_defaults(struct sr_config *config);
/* Replaces cluster.members with @members, and takes ownership of it. One of @members must be this
 * node's current entry, with the same pointers. The other current entries are freed. */
void sr_config_set_members(struct sr_config *config, struct sr_config_member *members,
                           unsigned count);
/* Returns the number of client event loops: 1 to SR_CLIENT_LOOPS_MAX. It is client.threads, or if
 * that is 0, half of @cores within the memory budget. @cores is negative if it is unknown. */
unsigned sr_config_client_threads(const struct sr_config *config, long cores);
/* Returns the source of the master key. It borrows strings from @config. */
struct sr_master_key_source sr_config_master_key(const struct sr_config *config);
/* Returns this node's entry in cluster.members. */
const struct sr_config_member *sr_config_self(const struct sr_config *config);
/* Returns where this node reaches the member @name: at its entry in peer.address_overrides, which
 * @config owns, or else at @address. */
const char *sr_config_peer_address(const struct sr_config *config, const char *name,
                                   const char *address);

/* Returns the region of @member as the membership has it: "" if there is none. */
char *sr_config_region(const struct sr_config_member *member);
/* Reads and validates the policy file @path, and replaces the paths of public keys with the keys.
 * The caller closes @ret, even after an error. Errors as of sr_config_load. */
int sr_config_load_policy(const char *path, struct sr_policy *ret, struct sr_err *err);

#endif
