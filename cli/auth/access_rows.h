/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns the response of Policy/DescribeAccess into tables, for `strongroom auth describe` and the
 * compliance report. Each function appends JSON objects, whose keys are the columns, to @rows.
 */
#ifndef SR_CLI_AUTH_ACCESS_ROWS_H
#define SR_CLI_AUTH_ACCESS_ROWS_H

#include "cli/core/command.h"
#include "proto/policy.pb-c.h"
#include "storage/policy/holders.h"

/* Whether the cluster rejects @name. It keeps its permissions and privileges, but is no reader or
 * writer. */
bool access_is_revoked(const Strongroom__V1__DescribeAccessResponse *access, const char *name);

/* For each protected prefix: prefix, and the @holders that are readers and writers of any key in
 * it. */
void access_add_protected_rows(const Strongroom__V1__DescribeAccessResponse *access,
                               const struct sr_holders *holders, json_t *rows);
/* For each permission and rule of each of @holders: user, role, access, range, key, and end. */
void access_add_permission_rows(const Strongroom__V1__DescribeAccessResponse *access,
                                const struct sr_holders *holders, json_t *rows);
/* For each privilege that an identity has, unless @rows has it: source, identities, and methods. */
void access_add_privilege_rows(const Strongroom__V1__DescribeAccessResponse *access, json_t *rows);

/* Implements `strongroom auth describe`. Returns the exit code. */
int access_run_describe(struct command_context *ctx);

#endif
