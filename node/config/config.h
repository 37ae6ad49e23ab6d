/* SPDX-License-Identifier: Apache-2.0
 *
 * The configuration of a node: one YAML file, read at the start and at a reload.
 * deploy/strongroom.yaml documents every field. A field that is unknown or of the wrong type is
 * refused; the error names file, line and field.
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

struct sr_config_tls {
    char *certificate;
    char *private_key;
    char *ca;
    char *crl;      /* revocation lists; NULL: none */
    bool crl_warns; /* crl_expired is "warn", not "refuse" */
    /* client_certificates is "optional", not "required". Client port only. */
    bool client_certificate_optional;
};

struct sr_config_member {
    char *name; /* [a-z0-9-], at most 63; also the DNS name in its peer certificate */
    char *zone; /* as name */
    char *peer_address;
    char **client_urls; /* https://host:port */
    unsigned client_urls_count;
    uint64_t id; /* derived: first 8 bytes of SHA-256 over cluster name and member name */
};

struct sr_config {
    char *name; /* this node's own; one of cluster.members has it */
    char *data_dir;
    uint64_t memory_limit_bytes; /* 0, the default: that of the cgroup or the machine */
    char *kek_file; /* exactly one of these three is not NULL: see sr_config_master_key */
    char *kek_command;
    char *kek_credential;
    struct { /* when keys change by themselves; 0: never */
        uint64_t master_age_ms;
        uint64_t master_check_ms; /* how often kek_command is tested */
        uint64_t data_age_ms;
        uint64_t data_uses;
        uint64_t archive_age_ms;
        uint64_t archive_uses;
        uint64_t reseal_bytes_per_second;
        bool openssl_only; /* sr_config_load applies it to the whole process */
    } keys;
    struct {
        char *name;
        struct sr_config_member *members;
        unsigned members_count;
        /* NULL: this node is one of those that create the cluster. */
        struct sr_config_join {
            char **peers; /* host:port of members */
            unsigned peers_count;
            char *token_file; /* NULL: none is needed */
        } * join;
        bool joined; /* members and id came from the cluster, not the file (node/cluster/join.h) */
        char **preferred_zones; /* where the leader should be, the best zone first */
        unsigned preferred_zones_count;
        char **administrators; /* identities that may change the cluster; none given: all may */
        unsigned administrators_count;
        char **sealers; /* identities that may seal; none given: the administrators by name */
        unsigned sealers_count;
        unsigned zones_min;        /* how many zones the cluster must be able to lose; default 1 */
        unsigned replica_check_ms; /* default 60000 */
        unsigned bootstrap_delay_ms; /* default 5000 */
        uint64_t clock_confirmed_ms; /* since 1970 (base/checked_clock.h); default 0 */
        unsigned feature_level;      /* default SR_FEATURE_LEVEL */
        /* A hash of name and the members' names; with joined, the cluster ID. Otherwise only the
         * data directory knows the cluster ID (node/datadir/datadir.h). */
        uint64_t id;
    } cluster;
    struct {
        char *listen;
        struct sr_config_tls tls;
        unsigned loops;              /* 0: as many as cores, at most 8 */
        unsigned connections_max;    /* default SR_CONNECTIONS_MAX */
        unsigned request_bytes_max;  /* default SR_REQUEST_BYTES_MAX */
        unsigned request_timeout_ms; /* default SR_REQUEST_TIMEOUT_MS + 2 election timeouts */
        unsigned drain_timeout_ms;   /* default 10000 */
        unsigned watch_progress_ms;  /* default 600000 */
    } client;
    struct {
        char *listen;
        struct sr_config_tls tls;
        unsigned election_timeout_ms; /* default 1000 */
        unsigned rollback_timeout_ms; /* default 10000; 0: never */
        unsigned commit_delay_ms;     /* default 1 */
        unsigned tick_ms;             /* default 50 */
        struct sr_config_address_override {
            char *name;
            char *peer_address;
        } * places; /* addresses that count more than those in the cluster's record */
        unsigned places_count;
    } peer;
    struct {
        char *listen;
        struct sr_config_tls *tls; /* NULL: plain HTTP, on a loopback address only */
        bool open_probes;
        char *loopback_listen; /* a second listener, with plain HTTP; NULL: none */
    } admin;
    struct {
        uint64_t map_bytes;
        uint64_t memtable_entries;
        uint64_t unindexed_entries;
        uint64_t memtable_bytes;
        uint64_t disk_reserve_bytes;     /* default 256 MiB */
        uint64_t quota_bytes;            /* 0, the default: only the disk limits the database */
        uint64_t keep_history_ms;        /* default 30 days, unless the next is set; 0: no limit */
        uint64_t keep_history_revisions; /* default 0: no limit; only one of the two */
        uint64_t log_segment_bytes;      /* default 16 MiB */
        uint64_t log_keep_bytes;         /* default 1 GiB */
        uint64_t log_keep_entries;       /* default 2,000,000; 0: no bound */
        bool log_buffered;
        uint64_t start_check_bytes;      /* default 64 MiB; 0: a start checks everything */
        uint64_t scrub_bytes_per_second; /* default 8 MiB */
        uint64_t scrub_interval_ms;      /* default a day */
    } storage;
    struct {
        bool required;             /* authentication is always on (decision 0083) */
        unsigned password_length;  /* default 0: any password will do */
        unsigned password_classes; /* default 0 */
        unsigned attempts_max;     /* default 10; 0: nobody is locked out */
        uint64_t lockout_ms;       /* default 15 minutes */
        uint64_t token_idle_ms;    /* default 15 minutes */
        uint64_t token_age_ms;     /* default a day */
    } login;
    struct {
        bool enabled;
        char **reads; /* prefixes */
        unsigned reads_count;
        uint64_t retention_ms; /* default six years */
        uint64_t budget_bytes; /* 0, the default: half of the database's size limit */
    } audit;
    struct {
        uint64_t
            bytes_per_second; /* of snapshots sent to members that are far behind; 0: no limit */
    } image;
    struct sr_config_backup *offsite; /* NULL: nothing is backed up */

    struct {
        char **subjects; /* patterns (proto/subject.h) */
        unsigned subjects_count;
        uint64_t grace_period_ms;
    } erasure;
    struct {
        enum sr_log_level level;
        enum sr_log_format format;
    } log;
};

/* Read and validate @path. SR_NOT_FOUND, SR_INVALID: "<file>:<line>: <field>: <reason>". */
int sr_config_load(const char *path, struct sr_config **ret, struct sr_err *err);
void sr_config_free(struct sr_config *config); /* NULL is fine */
/* Replace cluster.members by @members, which is taken over. One of @members must be this node's
 * present entry, with the same pointers; the other present entries are freed. */
void sr_config_set_members(struct sr_config *config, struct sr_config_member *members,
                           unsigned count);
/* How many client loops to run: client.loops, or one for two cores when that is 0; at most @max. */
unsigned sr_config_client_threads(const struct sr_config *config, unsigned max);
/* Where the master key comes from. The texts belong to @config. */
struct sr_master_key_source sr_config_master_key(const struct sr_config *config);
/* This node's own entry. */
const struct sr_config_member *sr_config_self(const struct sr_config *config);

#endif
