/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists what is wrong with the cluster and with this node, as far as this node knows. `strongroom
 * status` and the status page both show this list (decision 0155).
 */
#ifndef SR_NODE_ADMIN_FINDINGS_H
#define SR_NODE_ADMIN_FINDINGS_H

#include "base/alloc.h"
#include "node/admin/admin.h"
#include "proto/strongroom.pb-c.h"

/* The items, and their strings, belong to the arena. Initialize as {.arena = arena}. */
struct sr_findings {
    struct sr_arena *arena; /* must be unlimited */
    Strongroom__V1__Finding **items;
    size_t count;
};

/* Fills @findings. Needs no leader, and does not block. Any thread. */
void sr_findings_collect(const struct sr_admin_options *node, struct sr_findings *findings);

/* ---- Internal to node/admin ---- */

/* A kind of finding. proto/strongroom.proto describes the fields. */
struct sr_finding_kind {
    const char *name;
    const char *severity;
    const char *remedy;
};

#define SR_FINDING_KIND(name, severity, remedy)                                                    \
    static const struct sr_finding_kind name = {#name, severity, remedy}
#define SR_CRITICAL "critical"
#define SR_WARNING  "warning"
#define SR_NOTICE   "notice"

/* Adds a finding, unless there is one of this kind for @subject. */
void sr_findings_add(struct sr_findings *findings, const struct sr_finding_kind *kind,
                     const char *subject, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Whether @node has recently ignored a successor that it cannot verify. */
bool sr_has_unverified_successor(const struct sr_admin_options *node);
/* Adds the findings about backups. Only for a node with a leader, as its catalog is current. */
void sr_backup_findings(const struct sr_admin_options *node, struct sr_findings *findings);

#endif
