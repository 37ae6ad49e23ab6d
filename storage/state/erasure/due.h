/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the subjects whose retention period has passed, for Erasure.ListDue (proto/erasure.proto).
 * Also finds the end of that period for the review of an erasure or a purge. Times are in
 * milliseconds since 1970.
 *
 * A subject is a person whose records share a key prefix. The policy's storage.retention gives key
 * patterns a period, which starts at the subject's last put or delete. An erasure removes all of
 * its records, so the longest period counts. Nothing here erases a subject or blocks an erasure: a
 * court can order one before the period ends (decision 0226).
 */
#ifndef SR_STORAGE_STATE_ERASURE_DUE_H
#define SR_STORAGE_STATE_ERASURE_DUE_H

#include "proto/limits.h"
#include "storage/erasure/hidden_set.h"
#include "storage/mvcc/view.h"
#include "storage/policy/policy.h"

struct sr_interval;

/* The weight of the current records among which a command finds the last write (decision 0308).
 * It exceeds the cost of a command, because that scan reads no value and needs no memory. */
#define SR_LAST_WRITE_WEIGHT_MAX ((size_t)8 * SR_COMMAND_COST_MAX)

/* The last put or delete of a subject's records. Both numbers are 0 if it has none. */
struct sr_last_write {
    uint64_t time_ms; /* SR_LAST_WRITE_UNKNOWN: it has too many records, and the revision is 0 */
    int64_t revision; /* unlike the time, this includes the deletes of an earlier erasure */
};

/* When a retention period ends. */
struct sr_period_end {
    uint64_t time_ms; /* 0: there is no period, or no write from which it counts */
    bool is_unknown;  /* the time is only the latest possible one */
};

/* Reads one page in @view, with the work of one batch of a range, and appends the packed
 * ListDueResponse, without its header, to @body. SR_INVALID, without @err: @token is malformed. Any
 * other error means that the store has failed. @token is empty for the first page. @policy must not
 * be NULL. After an error, discard @body, which may have a part of the page. The work is bounded so
 * that a large store does not occupy the thread for long, so a page can be empty and still have a
 * successor.
 *
 * A hidden subject is not listed, because its erasure is already requested, nor is one with a legal
 * hold, which cannot be erased. Without a retain-until date, a rule must also cover the entire
 * subject, or some records would have no period that could pass. Pass the earliest possible time as
 * @now_ms, so that a jump of the clock lists no subject early. A listed subject can be written
 * again, which an erasure detects with unchanged_since. */
int sr_due_list(struct sr_view *view, const struct sr_policy *policy, uint64_t now_ms,
                struct sr_bytes token, struct sr_buf *body, struct sr_err *err);

/* Any thread: sets @ret to whether @subject has a retain-until date after @now_ms, or else has a
 * date or a period, and any record or retained history. So a subject that is due still counts until
 * it is erased. This may skip any number of deleted keys, so it must not run on an event loop.
 * Fails only if the store fails. */
int sr_subject_is_under_retention(struct sr_view *view, const struct sr_policy *policy,
                                  struct sr_bytes subject, uint64_t now_ms, bool *ret,
                                  struct sr_err *err);

/* Apply thread: finds the last put or delete in @keys, which are those of one subject. It gives up
 * if the weight of the current keys exceeds @weight_max (sr_key_weight). Call
 * sr_cost_subject first, so that a log entry has at most one long search.
 *
 * A delete that compaction removes does not count, because only some members still store it, and
 * all must get the same result. Nor do the deletes of an earlier erasure, which are not writes of
 * the subject. Fails only if the store fails. */
int sr_due_find_last_write(struct sr_view *view, const struct sr_interval *keys, size_t weight_max,
                           struct sr_last_write *ret, struct sr_err *err);
/* Returns the longest period of any key of @subject, or 0. @policy may be NULL. Pure. With 0, an
 * erasure skips the scan for the last write. */
uint64_t sr_subject_period(const struct sr_policy *policy, struct sr_bytes subject);
/* Returns the longest period of the patterns that match @key, or 0. @policy may be NULL. Pure. A
 * purge affects one record, so only these rules count for it. */
uint64_t sr_record_period(const struct sr_policy *policy, struct sr_bytes key);
/* Returns the period after which @subject is due, or 0 if no rule covers all of its keys. Pure. */
uint64_t sr_due_period(const struct sr_policy *policy, struct sr_bytes subject);
/* Returns the end of @period_ms after @last_write_ms. If that is SR_LAST_WRITE_UNKNOWN, the write
 * was no later than @request_ms, the time of the request that needed it. Pure. */
struct sr_period_end sr_period_end_of(uint64_t period_ms, uint64_t last_write_ms,
                                      uint64_t request_ms);

#endif
