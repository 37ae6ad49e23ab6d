/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the state of the members once per page, so that all sections of /status or /metrics agree.
 * Internal to node/admin.
 */
#ifndef SR_NODE_ADMIN_MEMBERS_VIEW_H
#define SR_NODE_ADMIN_MEMBERS_VIEW_H

#include "node/admin/admin.h"
#include "node/admin/health.h"
#include "node/cluster/zones.h"
#include "proto/cluster.pb-c.h"

struct sr_admin_members {
    struct sr_consensus_info info;
    const Strongroom__Membership *membership; /* a reference */
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t progress_count;
    uint64_t progress_age_ms; /* UINT64_MAX: no report yet */
    bool is_standby;          /* this node */
    bool has_zones;           /* whether zones_survivable is known */
    int zones_survivable;     /* -1: quorum is already lost */
};

/* Fills @ret, which the caller frees with sr_admin_members_free. */
void sr_admin_members_get(const struct sr_admin_options *node, struct sr_admin_members *ret);
void sr_admin_members_free(struct sr_admin_members *view);
/* Returns the progress of @member, or NULL if the leader has not reported it. */
const struct sr_member_progress *sr_admin_progress(const struct sr_admin_members *view,
                                                   uint64_t member);

/* Whether the leader recently reported this node as a caught-up voter. */
bool sr_admin_is_current_voter(const struct sr_admin_options *node);

/* Collects the input of the health checks. The result points into @err for the store's error
 * message. */
struct sr_health sr_admin_health(const struct sr_admin_options *node, struct sr_err *err);
/* Appends a line to @page for each certificate that expires soon. */
void sr_admin_certificate_warnings(const struct sr_admin_options *node, struct sr_buf *page);

/* Whether the node has a leader, but rejects clients because it is neither a voter nor a standby.
 */
bool sr_admin_is_joining(const struct sr_admin_options *node);

#endif
