/* SPDX-License-Identifier: Apache-2.0
 *
 * A legal hold blocks the erasure of a subject (a person's key prefix) and the removal of its
 * history, from the hold's revision on. It belongs to a case, such as a lawsuit, and releasing
 * it leaves the holds of other cases in force. Each version of the policy refers to the set of
 * its time, so readers and the flush need no lock. A change copies only one path of a tree,
 * because there can be 100,000 holds.
 *
 * A set orders the legal holds by their subjects, and then by their cases (decisions 0207 and
 * 0224). On disk, a hold is only its control row; a set is the index of those rows in memory
 * (hold_rows.h).
 *
 * Here, the subject of a hold is its field `subject`, which can also be a prefix of subjects. So
 * holds can be nested.
 *
 * Sets are immutable and reference-counted, so any thread may use them. NULL is the empty set. An
 * operation takes logarithmic time, unless noted otherwise. A hold that a function returns is
 * valid as long as its set.
 */
#ifndef SR_STORAGE_MVCC_HISTORY_HOLD_SET_H
#define SR_STORAGE_MVCC_HISTORY_HOLD_SET_H

#include "base/buf.h"
#include "base/cleanup.h"
#include "proto/policy.pb-c.h"

struct sr_hold_set;

/* The policy record stores the count and the digest. That puts the holds into the state hash,
 * and reveals a lost row at startup. */
struct sr_hold_summary {
    size_t count;
    size_t cost;     /* the sum of sr_hold_cost */
    uint64_t digest; /* of all fields of all holds, whatever the order in which they were added */
};

/* Returns what @hold counts toward SR_HOLDS_BYTES_MAX, which is about its memory. The limit exists
 * because every member keeps all holds in memory. The cost does not depend on the platform, so all
 * members reject the same hold. */
size_t sr_hold_cost(const Strongroom__V1__LegalHold *hold);

struct sr_hold_set *sr_hold_set_ref(struct sr_hold_set *set);
void sr_hold_set_unref(struct sr_hold_set *set);
SR_DEFINE_AUTO_PTR(sr_hold_set_unref, struct sr_hold_set *);

/* These replace the reference in @set. Other references still see the earlier set. */

/* Adds a copy of @hold, in place of any hold with the same subject and case. It does not enforce
 * the limit on the cost, because a takeover may exceed that. */
void sr_hold_set_put(struct sr_hold_set **set, const Strongroom__V1__LegalHold *hold);
void sr_hold_set_remove(struct sr_hold_set **set, struct sr_bytes subject, const char *case_name);

struct sr_hold_summary sr_hold_set_summary(const struct sr_hold_set *set);
/* Returns the hold of @case_name on exactly @subject, or NULL. */
const Strongroom__V1__LegalHold *sr_hold_set_get(const struct sr_hold_set *set,
                                                 struct sr_bytes subject, const char *case_name);
/* Returns the first hold on exactly @subject, or NULL. This distinguishes a subject that a hold
 * names from one that is only covered by a hold on a prefix. */
const Strongroom__V1__LegalHold *sr_hold_set_first(const struct sr_hold_set *set,
                                                   struct sr_bytes subject);
/* Returns the first hold that sorts after that of @case_name on @subject, or NULL. That hold need
 * not exist, so a paged listing can resume after one that was released meanwhile. */
const Strongroom__V1__LegalHold *sr_hold_set_next(const struct sr_hold_set *set,
                                                  struct sr_bytes subject, const char *case_name);
/* Returns the first hold with the longest subject that is a prefix of @key, or NULL. This takes at
 * most one search for each byte of @key, and only one if all subjects have the same size. One hold
 * suffices for compaction, because a new hold inherits the revision of those that cover it. */
const Strongroom__V1__LegalHold *sr_hold_of(const struct sr_hold_set *set, struct sr_bytes key);
/* Continues sr_hold_of after @hold: with its subject's other cases, and then with shorter subjects.
 * Returns NULL after the last. A merge of another cluster's erasure needs all covering holds,
 * because it decides for each whether it prevents that erasure. */
const Strongroom__V1__LegalHold *sr_hold_next_covering(const struct sr_hold_set *set,
                                                       const Strongroom__V1__LegalHold *hold);
/* Whether the subject of a hold begins with @prefix, and is longer. sr_hold_of misses such a hold,
 * which covers only some of the keys with @prefix. */
bool sr_hold_set_has_within(const struct sr_hold_set *set, struct sr_bytes prefix);
/* Whether a hold covers any key that begins with @subject, which then must not be erased. A hold
 * on only a part counts too, because an erasure destroys the encryption key of the entire
 * subject. */
bool sr_hold_set_protects(const struct sr_hold_set *set, struct sr_bytes subject);
/* Returns the first hold whose subject sorts after @key, or NULL. Unlike sr_hold_set_next, this
 * skips the other cases, so a loop visits each held subject once. */
const Strongroom__V1__LegalHold *sr_hold_set_after(const struct sr_hold_set *set,
                                                   struct sr_bytes key);

/* Calls @visit, in order, for each hold of @set that @other lacks or has with other fields. If
 * one set was derived from the other, the subtrees that they share are skipped, so a few changes
 * are cheap even in a large set. The flush finds released holds this way. */
void sr_hold_set_subtract(const struct sr_hold_set *set, const struct sr_hold_set *other,
                          void (*visit)(void *arg, const Strongroom__V1__LegalHold *hold),
                          void *arg);

/* The next two skip what cannot change the result, but visit every hold in the worst case. */

/* Returns the highest of @revision and the revisions of the holds placed by @time_ms. A read as of
 * that time uses it to reach the history that they retain. */
int64_t sr_hold_set_latest_by(const struct sr_hold_set *set, uint64_t time_ms, int64_t revision);
/* Whether a hold with a revision above @revision overlaps the key pattern @keys. A pattern that
 * retains from @revision must then outlast its removal from the policy, or the held keys would lose
 * history. */
bool sr_hold_set_overlaps(const struct sr_hold_set *set, struct sr_bytes keys, int64_t revision);

#endif
