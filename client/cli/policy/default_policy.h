/* SPDX-License-Identifier: Apache-2.0
 *
 * The options that `cluster init` and `dev` share: audited read prefixes and subject patterns.
 */
#ifndef SR_CLIENT_CLI_CLUSTER_RECORD_POLICY_H
#define SR_CLIENT_CLI_CLUSTER_RECORD_POLICY_H

#include "client/cli/core/command.h"
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define POLICY_LIST_MAX 64

extern const struct command_option policy_options[];

struct policy_list {
    const char *items[POLICY_LIST_MAX]; /* borrowed from the command line */
    size_t count;
};

#define RETENTION_YEARS_DEFAULT 8

struct record_policy {
    bool audit;
    uint64_t audit_retention_ms; /* 0: the node's default */
    uint64_t retention_ms;       /* of the subjects' versions; 0: none */
    uint64_t history_ms;         /* 0: the node's default */
    struct policy_list reads, subjects;
};

/* Reads policy_options into @policy. Returns EXIT_DONE, or prints an error and returns EXIT_USAGE.
 */
int record_policy_parse(const struct command_context *ctx, struct record_policy *policy);
/* Prints the `client`, `audit`, and `erasure` sections of a policy. */
void record_policy_print(const struct record_policy *policy, FILE *out);

#endif
