/* SPDX-License-Identifier: Apache-2.0
 *
 * The policy: all settings that are the same on every node (decision 0150). keys.c has the ranges
 * and defaults, and deploy/policy.yaml documents every key. These functions use nothing but their
 * arguments, so apply and any thread may call them.
 */
#ifndef SR_STORAGE_POLICY_POLICY_H
#define SR_STORAGE_POLICY_POLICY_H

#include "proto/audit.pb-c.h"
#include "proto/policy.pb-c.h"
#include "storage/policy/backup.h"
#include "storage/policy/issuers.h"
#include "storage/policy/schema.h"

/* Names the dictionary that compresses the values of some keys. */
struct sr_dictionary_rule {
    char *keys; /* a pattern (proto/subject.h) */
    char *name;
    unsigned version;
};

/* Exempts some keys from compaction. */
struct sr_retention_rule {
    char *keys;         /* a pattern */
    uint64_t period_ms; /* from a subject's last write until it is due for erasure */
};

/* A policy file can declare users, roles, and indexes. These declarations are part of a request,
 * but not of the stored policy: applying them edits the same state as the calls of the Auth and
 * Index services (decision 0217). */

struct sr_declared_user {
    char *name;
    bool password; /* it may have one; otherwise only a certificate authenticates it */
    char **roles;
    unsigned roles_count;
};

/* Each list has key prefixes, and with `notation`, patterns. */
struct sr_declared_role {
    char *name;
    char **read;
    unsigned read_count;
    char **write;
    unsigned write_count;
    char **readwrite;
    unsigned readwrite_count;
    char **erase;
    unsigned erase_count;
    char **require_attribution;
    unsigned require_attribution_count;
    char **require_verified_end_user;
    unsigned require_verified_end_user_count;
    char **require_permitted_end_user;
    unsigned require_permitted_end_user_count;
};

/* The section `access`. */
struct sr_declared_access {
    struct sr_declared_user *users;
    unsigned users_count;
    struct sr_declared_role *roles;
    unsigned roles_count;
    bool prune; /* delete all other users and roles */
};

enum sr_declared_field_type { SR_FIELD_PLAIN, SR_FIELD_TIME, SR_FIELD_IGNORE_CASE };

struct sr_declared_field {
    char **paths;
    unsigned paths_count;
    unsigned type; /* enum sr_declared_field_type */
};

struct sr_declared_index {
    char *name;
    char *keys;
    struct sr_declared_field *fields;
    unsigned fields_count;
    bool unique;
    char *unique_within; /* NULL: among all keys */
    bool allow_empty;
};

/* The section `auth` of the policy. */
struct sr_login_rules {
    bool required;                    /* authentication is always on (decision 0083) */
    bool client_certificate_optional; /* client_certificates is "optional", not "required" */
    unsigned password_min_length;     /* in characters; 0: no minimum */
    unsigned password_min_classes;    /* out of lowercase, uppercase, digits, and others */
    unsigned max_login_attempts;      /* consecutive failures before a lockout; 0: no lockout */
    uint64_t lockout_duration_ms;
    uint64_t token_idle_timeout_ms;     /* an unused token expires after this */
    uint64_t token_max_age_ms;          /* any token expires after this */
    uint64_t max_staleness_ms;          /* of the permissions that authorize a call */
    uint64_t emergency_max_duration_ms; /* 0: there is no emergency access */
    unsigned emergency_max_per_day;     /* of one administrator */
    struct sr_issuer *issuers;          /* the identity providers (issuers.h) */
    unsigned issuers_count;
};

#define SR_REPAIRS_PER_DAY_DEFAULT 3

/* The section is optional, because a policy is stored with its defaults, and 0.9.0 rejects this
 * one. */
struct sr_policy_repair {
    unsigned max_per_day; /* for each member; 0: members are not repaired */
};

/* One person, or an application that requests erasures. */
struct sr_approver {
    char *name;
    char **identities; /* names of certificates, and accounts as oidc:ISSUER:ACCOUNT */
    unsigned identities_count;
};

#define SR_UNAPPROVED_ERASURES_DEFAULT 100

/* The section is optional for the same reason. */
struct sr_policy_approval {
    struct sr_approver *approvers;
    unsigned approvers_count;
    unsigned unapproved_erasures_per_day; /* of subjects that no retention covers */
};

/* The controls outside the cluster that people can attest for the compliance report. */
enum sr_attested_control {
    SR_ATTESTED_MASTER_KEYS,
    SR_ATTESTED_PROVIDER_ACCOUNTS,
    SR_ATTESTED_CLIENT_NETWORK,
    SR_ATTESTED_BACKUP_REGION,
    SR_ATTESTED_COUNT
};

struct sr_attestation {
    char *statement;
    char *until; /* its last day in UTC, as "2026-11-23" */
};

/* The section is optional, because 0.9.0 rejects it. */
struct sr_policy_attestations {
    struct sr_attestation *of[SR_ATTESTED_COUNT]; /* NULL: not attested */
};

struct sr_policy {
    char *notation; /* NULL: roles and audit.read_prefixes have only plain prefixes (patterns.h) */
    struct {
        char **administrators; /* identities that may change the cluster; empty: all */
        unsigned administrators_count;
        char **public_keys; /* bindings of names to keys (proto/identity.h) */
        unsigned public_keys_count;
        char **sealers; /* identities that may seal; empty: the listed administrators */
        unsigned sealers_count;
        char **takeover_keys; /* public keys as text; empty: the recovery keys */
        unsigned takeover_keys_count;
        char **preferred_zones; /* where the leader should be, the best zone first */
        unsigned preferred_zones_count;
        unsigned zone_failure_tolerance;
        unsigned consistency_check_interval_ms;
    } cluster;
    struct sr_policy_repair *repair; /* NULL: the defaults */
    struct {                         /* limits for automatic key rotation; 0: never */
        uint64_t master_key_max_age_ms;
        uint64_t data_key_max_age_ms;
        uint64_t data_key_max_uses;
        uint64_t data_key_erasure_delay_ms;
        uint64_t backup_secret_max_age_ms;
        uint64_t backup_secret_max_uses;
    } encryption;
    struct {
        unsigned max_request_bytes;
        unsigned max_txn_ops;
        unsigned share_percent; /* 0: identities have no limits */
    } client;
    struct {
        uint64_t quota_bytes;          /* 0, the default: only the disk limits the database */
        uint64_t history_retention_ms; /* 0: no limit */
        uint64_t history_retention_revisions;    /* 0: no limit; only one of the two is set */
        struct sr_dictionary_rule *dictionaries; /* the first match applies */
        unsigned dictionaries_count;
        struct sr_retention_rule *retention;
        unsigned retention_count;
    } storage;
    struct sr_login_rules auth;
    struct {
        bool enabled;
        char **read_prefixes;
        unsigned read_prefixes_count;
        uint64_t retention_ms;
        uint64_t budget_bytes;          /* 0, the default: half of the database's size limit */
        uint64_t max_subjects_per_hour; /* that one identity reads without an alert; 0: any */
    } audit;
    struct {
        char **subjects; /* patterns (proto/subject.h) */
        unsigned subjects_count;
        uint64_t grace_period_ms; /* of all pending actions */
        uint64_t deadline_ms;     /* from a request to its completion; 0: the default */
    } erasure;
    struct sr_policy_approval *approval;         /* NULL: the defaults */
    struct sr_policy_attestations *attestations; /* NULL: none */
    struct sr_config_backup *backup;             /* NULL: nothing is backed up */

    /* The declarations, which no stored policy has. */
    struct sr_declared_access *access; /* NULL: none */
    struct sr_declared_index *indexes;
    unsigned indexes_count;
};

/* Describes struct sr_policy. */
extern const struct sr_config_key sr_policy_schema;

/* These fill and validate @ret, which the caller closes even after an error. SR_INVALID names the
 * key and the rule. */
int sr_policy_load(const struct sr_config_source *source, struct sr_policy *ret,
                   struct sr_err *err);
int sr_policy_unpack(Strongroom__V1__PolicySetting *const *settings, size_t count,
                     struct sr_policy *ret, struct sr_err *err);
/* Returns the default policy, which need not be closed. */
struct sr_policy sr_policy_defaults(void);
/* Frees what @policy points to, and zeroes it. */
void sr_policy_close(struct sr_policy *policy);

/* Returns @policy without its declarations. The result borrows from it, and must not be closed. */
struct sr_policy sr_policy_without_declarations(const struct sr_policy *policy);

/* Returns the lowest feature level (proto/level.h) at which a cluster can have @policy. */
unsigned sr_policy_feature_level(const struct sr_policy *policy);
/* Returns the lowest level at which a node may propose @policy. It also covers the kind of each
 * subject_keys_url. Apply must not check that, because a member of 0.9.0 accepts any text there,
 * and the members would diverge. */
unsigned sr_policy_level_to_propose(const struct sr_policy *policy);
/* Returns repair.max_per_day, or its default. */
unsigned sr_policy_repairs_per_day(const struct sr_policy *policy);
/* Returns approval.unapproved_erasures_per_day, or its default. */
unsigned sr_policy_unapproved_erasures_per_day(const struct sr_policy *policy);
/* Returns erasure.deadline, or its default. */
uint64_t sr_policy_erasure_deadline_ms(const struct sr_policy *policy);

/* Whether @name is one of the @count @names. */
bool sr_policy_lists(char *const *names, size_t count, const char *name);
/* Whether cluster.administrators has @name. */
bool sr_policy_lists_administrator(const struct sr_policy *policy, const char *name);
/* Whether backup.allowed_regions permits a member in @region. True if there is no such list. */
bool sr_policy_allows_region(const struct sr_policy *policy, const char *region);
/* Returns the part of @policy that the audit state has. It borrows from @policy. */
Strongroom__V1__AuditPolicy sr_policy_audit(const struct sr_policy *policy);

#endif
