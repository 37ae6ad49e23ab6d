/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds legacy values. A subject is a person whose records share a key prefix, and a pattern
 * defines which prefixes are subjects. Legacy values were written before their pattern, so no
 * subject key encrypts them, and destroying that key does not erase them (decision 0080). The
 * erasure must then compact the history of the entire store, which these functions avoid where they
 * can. Their results become replicated state, and are the same on all members. They assume a legacy
 * value unless they can exclude it, because a missed one would stay readable after its erasure.
 *
 * Apply thread. The functions change nothing in the store, and fail only if it fails. Their scans
 * are not charged to the command, because their work depends on how far this member has compacted.
 */
#ifndef SR_STORAGE_STATE_ERASURE_LEGACY_H
#define SR_STORAGE_STATE_ERASURE_LEGACY_H

#include "proto/subjects.pb-c.h"
#include "storage/state/kv/revision.h"

/* Sets @ret to whether the cluster may have had a record below the new pattern @text. After any
 * compaction that is true, because the removed history is unknown. If it is false, erasures below
 * the pattern need no search. */
int sr_legacy_pattern_is_late(const struct sr_change *change, const char *text, bool *ret,
                              struct sr_err *err);
/* Sets @ret to whether @subject may have a legacy value. */
int sr_legacy_find_values(const struct sr_change *change, struct sr_bytes subject, bool *ret,
                          struct sr_err *err);
/* Sets two fields of the new @entry, whose subject has the keys of @interval. `compacted`: the
 * history may have a legacy value, so the caller must compact it. `has_copies`: backups may have
 * one, which the erasure cannot remove and must report. The two differ after an earlier compaction,
 * which may have removed a value from the history, but not from backups.
 *
 * Call it before the records are deleted, because it examines them. @state has the subject's
 * pattern, and the revision at which that was added. If the pattern is not late, @entry is left
 * unchanged, so both fields must be false at first. */
int sr_legacy_describe_erasure(const struct sr_change *change,
                               const Strongroom__ErasureState *state,
                               const struct sr_interval *interval, Strongroom__ErasureEntry *entry,
                               struct sr_err *err);

#endif
