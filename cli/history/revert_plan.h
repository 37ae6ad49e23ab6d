/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides from the history of one record what `strongroom revert` does with it. Nothing here makes
 * a call.
 */
#ifndef SR_CLI_HISTORY_REVERT_PLAN_H
#define SR_CLI_HISTORY_REVERT_PLAN_H

#include <stdbool.h>

#include "base/buf.h"
#include "proto/history.pb-c.h"

/* The default purpose of the writes, by which a later revert recognizes them. */
#define REVERT_PURPOSE "revert"

/* Selects the writes to undo. */
struct revert_selection {
    int64_t min_revision; /* both are inclusive, and positive */
    int64_t max_revision;
    const char *author;   /* a user or a certificate; NULL: any */
    const char *end_user; /* NULL: any */
};

/* A record at one revision. */
struct revert_state {
    bool exists;
    bool is_purge_pending;
    int64_t revision; /* of the put or the deletion; 0: there is no such version */
    int64_t lease;
    struct sr_buf value;
};

/* What the versions of a record have shown so far. Zero it first, and close it. */
struct revert_record {
    struct sr_buf key; /* empty: no version was added */
    struct revert_state current;
    struct revert_state earlier; /* before the oldest selected write */
    bool has_selected;
    bool is_created;        /* by the oldest selected write */
    bool is_changed_since;  /* the origin of its current state (revert_plan.c) is not selected */
    bool has_origin;        /* that version was added */
    bool may_lack_selected; /* a version before the oldest one so far may be in the period */
    bool is_edited_between; /* a version between two selected ones is not selected */
    bool is_compacted;      /* a part of the period is compacted or purged for this key */
};

enum revert_plan {
    REVERT_NOT_SELECTED,
    REVERT_UNCHANGED, /* it is in its earlier state already */
    REVERT_WRITE,     /* replace `current` with `earlier` */
    REVERT_CHANGED_SINCE,
    REVERT_EDITED_BETWEEN,
    REVERT_UNAVAILABLE,
    REVERT_PURGE_PENDING,
};

/* Adds the next older @version, which has a kv, and copies what it needs. Add all that History.List
 * returns for the key from min_revision on, with with_values and with_previous. */
void revert_record_add(struct revert_record *record, const struct revert_selection *selection,
                       const Strongroom__V1__Version *version);
enum revert_plan revert_record_plan(const struct revert_record *record);
/* Whether @kv, which is NULL if the record does not exist, has the value and lease of @state. */
bool revert_state_matches(const struct revert_state *state, const Mvccpb__KeyValue *kv);
/* Frees @record, and zeroes it for the next key. */
void revert_record_close(struct revert_record *record);

#endif
