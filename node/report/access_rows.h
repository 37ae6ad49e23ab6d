/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns the response of Policy/DescribeAccess into tables, for `strongroom access describe` and the
 * compliance report. Each function appends JSON objects, whose keys are the columns, to @rows.
 */
#ifndef SR_NODE_REPORT_ACCESS_ROWS_H
#define SR_NODE_REPORT_ACCESS_ROWS_H

#include "base/json/object.h"
#include "node/report/source.h"
#include "proto/policy.pb-c.h"
#include "storage/policy/holders.h"

/* Whether the cluster rejects @name. It keeps its permissions and privileges, but is no reader or
 * writer. */
bool access_is_revoked(const Strongroom__V1__DescribeAccessResponse *access, const char *name);

/* For each protected prefix: prefix, and the @holders that are readers and writers of any key in
 * it. False: as below. */
bool access_add_protected_rows(const Strongroom__V1__DescribeAccessResponse *access,
                               const struct sr_holders *holders, size_t bytes_max, json_t *rows);
/* For each permission and rule of each of @holders: user, role, access, range, key, and end. False:
 * it has stopped at @bytes_max of JSON, where 0 is no limit. */
bool access_add_permission_rows(const Strongroom__V1__DescribeAccessResponse *access,
                                const struct sr_holders *holders, size_t bytes_max, json_t *rows);
/* For each privilege that an identity has, unless @rows has it: source, identities, and methods. */
void access_add_privilege_rows(const Strongroom__V1__DescribeAccessResponse *access, json_t *rows);

struct access_description {
    json_t *tables;    /* protected, permissions, and privileges; the caller releases it */
    bool is_truncated; /* rows are missing */
    bool is_enabled;   /* authentication */
    Strongroom__V1__EmergencyAccess **emergencies; /* borrowed from the source */
    size_t emergency_count;
};

/* Reads all three tables from @source, and fails as that does. @bytes_max limits each of the first
 * two. */
int access_describe(struct report_source *source, size_t bytes_max, struct access_description *ret,
                    struct sr_err *err);

#endif
