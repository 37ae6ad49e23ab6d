/* SPDX-License-Identifier: Apache-2.0
 *
 * What this node knows of the members, for /status and /metrics: read once, so that all parts of a
 * page agree. For node/admin only.
 */
#ifndef SR_NODE_ADMIN_MEMBERS_VIEW_H
#define SR_NODE_ADMIN_MEMBERS_VIEW_H

#include "node/admin/admin.h"
#include "node/admin/health.h"
#include "node/cluster/zones.h"
#include "proto/cluster.pb-c.h"

struct sr_admin_members {
    struct sr_consensus_info info;
    Strongroom__Membership *membership; /* NULL: it could not be read */
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t progress_count;
    uint64_t progress_age_ms; /* UINT64_MAX: nothing is known */
    bool has_zones;           /* whether zones_survivable is known */
    int zones_survivable;     /* -1: there is no majority even now */
};

/* Read it. Free it with sr_admin_members_free. */
void sr_admin_members_get(const struct sr_admin_options *node, struct sr_admin_members *ret);
void sr_admin_members_free(struct sr_admin_members *view);
/* How far @member is. NULL: the leader has not told. */
const struct sr_member_progress *sr_admin_progress(const struct sr_admin_members *view,
                                                   uint64_t member);
/* "none", "learner" or "voter"; "unknown" if @progress is NULL. */
const char *sr_admin_role_name(const struct sr_member_progress *progress);

/* Whether the leader has lately told that this node votes and has caught up. */
bool sr_admin_is_current_voter(const struct sr_admin_options *node);

/* The facts for the pages of probes. @err keeps the text of a failure of the store, to which the
 * result points. */
struct sr_health sr_admin_health(const struct sr_admin_options *node, struct sr_err *err);
/* Append a line to @page for each certificate that expires soon. */
void sr_admin_certificate_warnings(const struct sr_admin_options *node, struct sr_buf *page);

#endif
