/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds legacy values. They were written before their subject pattern, so no subject key encrypts
 * them, and destroying that key does not erase them (decision 0080).
 *
 * Apply thread. The functions fail only if the store fails.
 */
#ifndef SR_STORAGE_STATE_ERASURE_LEGACY_H
#define SR_STORAGE_STATE_ERASURE_LEGACY_H

#include "proto/subjects.pb-c.h"
#include "storage/state/kv/revision.h"

/* Sets @ret to whether the cluster may have had a record below the new pattern @text. */
int sr_legacy_pattern_is_late(const struct sr_change *change, const char *text, bool *ret,
                              struct sr_err *err);
/* Sets `compacted` and `has_copies` of @entry, whose subject has the keys of @interval. */
int sr_legacy_describe_erasure(const struct sr_change *change,
                               const Strongroom__ErasureState *state,
                               const struct sr_interval *interval, Strongroom__ErasureEntry *entry,
                               struct sr_err *err);

#endif
