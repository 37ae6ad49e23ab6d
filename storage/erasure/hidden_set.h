/* SPDX-License-Identifier: Apache-2.0
 *
 * Orders the subjects whose erasure is in its grace period (decision 0079) by their prefixes. Sets
 * and their elements are immutable and reference-counted, so any thread may use them. NULL is the
 * empty set. Each operation takes logarithmic time.
 */
#ifndef SR_STORAGE_ERASURE_HIDDEN_SET_H
#define SR_STORAGE_ERASURE_HIDDEN_SET_H

#include "base/buf.h"
#include "base/cleanup.h"

/* In place of the time of a subject's last write, if no search has found it (decision 0328). */
#define SR_LAST_WRITE_UNKNOWN UINT64_MAX

/* The fields without a comment are those of HiddenSubject (proto/subjects.proto). */
struct sr_hidden_subject {
    struct sr_bytes prefix; /* no prefix in a set begins with another */
    const char *requester;
    const char *reason;
    int64_t revision; /* of the marker that has hidden it */
    uint64_t time_ms;
    uint64_t records;
    bool has_more_records; /* it has more than one command can count */
    /* The records that its erasure has deleted so far. Once there are any, it cannot be canceled.
     */
    uint64_t deleted;
    /* From which its retention period counts; 0: it has no version; or SR_LAST_WRITE_UNKNOWN. */
    uint64_t last_write_ms;
    uint64_t grace_period_ms;
    uint64_t due_ms;
    uint64_t clock_id;    /* ErasureState.clock_id when its grace period began; 0: it has not */
    uint64_t deadline_ms; /* the end of the grace period, on that clock */
};

/* Returns a reference to a deep copy of @from. Only such copies can be in a set. */
const struct sr_hidden_subject *sr_hidden_subject_new(const struct sr_hidden_subject *from);
/* Both accept NULL. */
const struct sr_hidden_subject *sr_hidden_subject_ref(const struct sr_hidden_subject *hidden);
void sr_hidden_subject_unref(const struct sr_hidden_subject *hidden);
/* Returns what @hidden counts toward SR_HIDDEN_BYTES_MAX, which is at least its memory. */
size_t sr_hidden_subject_cost(const struct sr_hidden_subject *hidden);

struct sr_hidden_set;

struct sr_hidden_summary {
    size_t count;
    size_t cost;
    bool has_begun; /* some erasure has deleted records */
    /* The earliest deadline on the oldest clock, and on the newest. NULL: the set is empty. */
    const struct sr_hidden_subject *first_to_start;
    const struct sr_hidden_subject *first_due;
};

/* Returns a reference to a set like @set, in which @prefix has @hidden, or nothing if that is NULL.
 * The caller keeps its references. */
struct sr_hidden_set *sr_hidden_set_with(struct sr_hidden_set *set, struct sr_bytes prefix,
                                         const struct sr_hidden_subject *hidden);
struct sr_hidden_set *sr_hidden_set_ref(struct sr_hidden_set *set);
void sr_hidden_set_unref(struct sr_hidden_set *set);
SR_DEFINE_AUTO_PTR(sr_hidden_set_unref, struct sr_hidden_set *);

/* The results of these are valid as long as @set. */
struct sr_hidden_summary sr_hidden_set_summary(const struct sr_hidden_set *set);
/* Returns the subject of @key, or NULL. */
const struct sr_hidden_subject *sr_hidden_set_find(const struct sr_hidden_set *set,
                                                   struct sr_bytes key);
/* Returns the subject of @key, or else the first one after @key, or NULL. */
const struct sr_hidden_subject *sr_hidden_set_seek(const struct sr_hidden_set *set,
                                                   struct sr_bytes key);
/* Returns the first subject whose prefix sorts after @key, or NULL. */
const struct sr_hidden_subject *sr_hidden_set_after(const struct sr_hidden_set *set,
                                                    struct sr_bytes key);
/* Whether the erasure of any subject that begins with @prefix has deleted records. */
bool sr_hidden_set_has_begun(const struct sr_hidden_set *set, struct sr_bytes prefix);

#endif
