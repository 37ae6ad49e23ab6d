/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the options with which commands work with a CA that is not theirs (decision 0461).
 */
#ifndef SR_CLI_ENCRYPTION_ISSUING_H
#define SR_CLI_ENCRYPTION_ISSUING_H

#include "cli/core/command.h"
#include "proto/certificate/name.h"

#define CSR_OPTION                                                                                 \
    OPTION("--csr", "write a signing request FILE.csr for each FILE.crt, instead of signing")
#define CERTIFICATE_NAME_OPTION                                                                    \
    OPTION("--certificate-name RULE",                                                              \
           "a rule of peer.certificate_names, such as {name}.db.example; repeatable",              \
           .max_count = SR_CERTIFICATE_RULES_MAX)

/* Valid rules of peer.certificate_names. The strings are borrowed. */
struct name_rules {
    const char *items[SR_CERTIFICATE_RULES_MAX];
    size_t count;
};

/* Reads --certificate-name. SR_INVALID. */
int name_rules_read(const struct command_context *ctx, struct name_rules *ret, struct sr_err *err);
/* Appends @rule, which may be NULL. SR_INVALID: it is invalid, or there are too many. */
int name_rules_add(struct name_rules *rules, const char *rule, struct sr_err *err);
/* Gets the certificate name of @member by the first rule for it, or its bare name if there are no
 * rules. SR_INVALID: all rules are for other members. */
int name_rules_apply(const struct name_rules *rules, const char *member,
                     char ret[SR_CERTIFICATE_NAME_BYTES], struct sr_err *err);

#endif
