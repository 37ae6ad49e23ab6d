/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines one bounded step of a search of the audit log. The newer entries are in the database, and
 * older ones may have been moved to the backup targets. A step has the same form for both, so that
 * a reader need not know where an entry is (decision 0405).
 */
#ifndef SR_STORAGE_AUDIT_STEP_H
#define SR_STORAGE_AUDIT_STEP_H

#include "storage/audit/index.h"

/* A step ends once it has this many bytes of blocks. */
#define SR_AUDIT_STEP_BYTES ((size_t)256 * 1024)
/* A step whose blocks the node itself decodes also ends after this many entries. An entry can have
 * only four bytes, so the limit on bytes would let one step block an event loop for 50 ms. */
#define SR_AUDIT_STEP_ENTRIES 1024

enum sr_audit_direction {
    /* Toward the newest entry. The entries up to the position have been searched. Besides the
     * blocks that may match, the step returns those that sr_audit_search does. */
    SR_AUDIT_FORWARD,
    /* The same for a client, which decodes the blocks itself. */
    SR_AUDIT_FORWARD_FOR_CLIENT,
    /* The position is the newest entry that is left to search. This needs at least one filter. */
    SR_AUDIT_BACKWARD
};

struct sr_audit_step_request {
    enum sr_audit_direction direction;
    struct sr_audit_filters filters; /* none: all blocks */
    uint64_t position;
    uint64_t until; /* for a client: end with the block of this entry at the latest; 0: no bound */
};

enum sr_audit_step_result {
    SR_AUDIT_STEP_SEARCHED,
    /* Another thread is reading a target. The position is unchanged, so repeat the request. */
    SR_AUDIT_STEP_IN_PROGRESS,
    /* The step has skipped moved entries that it could not read at any target. */
    SR_AUDIT_STEP_UNREADABLE,
    /* The next entries have expired. A forward search has skipped them. A backward one is complete,
     * and its position is 0. */
    SR_AUDIT_STEP_EXPIRED
};

/* Zero it, and declare it with SR_AUTO(sr_audit_step_close). */
struct sr_audit_step {
    enum sr_audit_step_result result;
    uint64_t position;    /* for the next request */
    struct sr_buf blocks; /* packed, oldest first; empty unless SEARCHED */
    struct sr_err cause;  /* if UNREADABLE: with the status of a target, SR_CORRUPT, or SR_KEY */
    bool is_outage;       /* likewise: a target is unavailable, so the entries may be intact */
};

static inline void sr_audit_step_close(struct sr_audit_step *step)
{
    sr_buf_wipe(&step->blocks);
}

/* Takes the steps among the moved entries. An implementation embeds it. */
struct sr_moved_source {
    /* Fills the zeroed @ret. The next entry of @request was among the moved ones just now. */
    void (*step)(struct sr_moved_source *source, const struct sr_audit_step_request *request,
                 struct sr_audit_step *ret);
};

#endif
