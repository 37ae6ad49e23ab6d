/* SPDX-License-Identifier: Apache-2.0
 *
 * The policy of a new cluster, and the options that adjust it.
 *
 * A key that a policy omits has etcd's behavior: no authentication, no audit log, and no retained
 * history. A store for records needs more, and this file is the only place that defines what.
 * `cluster init`, `dev`, and `policy generate`, which the quickstart runs, all print it from here.
 */
#ifndef SR_CLI_POLICY_DEFAULT_POLICY_H
#define SR_CLI_POLICY_DEFAULT_POLICY_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "cli/core/command.h"

#define POLICY_LIST_MAX  64
#define POLICY_USERS_MAX 16

/* Which reads are audited, which prefixes are subjects, and who the first users are. */
extern const struct command_option policy_options[];
/* How long versions and audit entries are kept. A command without them gets their defaults. */
extern const struct command_option retention_options[];

struct policy_list {
    const char *items[POLICY_LIST_MAX]; /* borrowed from the command line */
    size_t count;
};

/* A user without a password, and a role of the same name. */
struct policy_user {
    char name[64];
    const char *prefix; /* which it may read and write; borrowed from the command line */
};

struct default_policy {
    bool has_grace_period; /* false: the node's default */
    uint64_t grace_period_ms;
    bool audit;
    uint64_t audit_retention_ms; /* 0: the node's default */
    uint64_t retention_ms;       /* of the subjects' versions; 0: none */
    uint64_t history_ms;         /* 0: the node's default */
    struct policy_list reads, subjects;
    struct policy_user users[POLICY_USERS_MAX];
    size_t user_count;
};

/* Fills @policy from the options. The audit log is enabled if @audit is set, or if any reads are
 * audited. Returns EXIT_DONE, or prints an error and returns EXIT_USAGE. */
int default_policy_parse(const struct command_context *ctx, bool audit,
                         struct default_policy *policy);
/* Prints the sections `cluster` and `auth` as YAML: two administrators, authentication, and rules
 * for passwords. Only `dev` goes without them. @takeover_key is the text of a public key, or NULL
 * to leave takeovers to the recovery keys. @bindings are the entries of cluster.public_keys. */
void default_policy_print_access(const char *takeover_key, const struct policy_list *bindings,
                                 FILE *out);
/* Prints the sections `client`, `audit`, `erasure`, and `storage` as YAML. */
void default_policy_print_records(const struct default_policy *policy, FILE *out);
/* Prints the section `access` as YAML, unless there are no users. With @root_reads_all, the user
 * root gets a grant for all keys too. */
void default_policy_print_users(const struct default_policy *policy, bool root_reads_all,
                                FILE *out);

#endif
