/* SPDX-License-Identifier: Apache-2.0
 *
 * The options that init and dev share: which reads are audited, and which prefixes are subjects.
 */
#ifndef SR_CLIENT_CLI_CLUSTER_RECORD_POLICY_H
#define SR_CLIENT_CLI_CLUSTER_RECORD_POLICY_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define POLICY_LIST_MAX 64

enum { OPTION_AUDIT_READS = 0x2000, OPTION_SUBJECTS };
/* clang-format off */
#define POLICY_OPTIONS                                                                             \
    {"audit-reads", required_argument, NULL, OPTION_AUDIT_READS},                                  \
    {"subjects", required_argument, NULL, OPTION_SUBJECTS}
/* clang-format on */
#define POLICY_HELP                                                                                \
    "  --audit-reads PREFIX also audit reads of keys with this prefix; repeatable\n"               \
    "  --subjects PATTERN   give each prefix that matches, such as 'person/*/', its own key,\n"    \
    "                       which `strongroom erase` destroys; repeatable\n"

struct policy_list {
    const char *items[POLICY_LIST_MAX]; /* borrowed from the command line */
    size_t count;
};

struct record_policy {
    bool audit;
    uint64_t audit_retention_ms; /* 0: the node's default */
    struct policy_list reads, subjects;
};

/* Add the @value of one of POLICY_OPTIONS. Returns EXIT_DONE, or prints an error for @command and
 * returns EXIT_USAGE. */
int record_policy_add(struct record_policy *policy, const char *command, int option,
                      const char *value);
/* Print the sections `audit` and `erasure` of a node's configuration. */
void record_policy_print(const struct record_policy *policy, FILE *out);

#endif
