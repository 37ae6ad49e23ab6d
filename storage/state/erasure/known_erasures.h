/* SPDX-License-Identifier: Apache-2.0
 *
 * Records which erasures of other clusters a cluster has taken over (decision 0399). Any thread.
 *
 * A hold on a prefix covers everyone who was ever erased below it. A takeover must not revive
 * those, but must keep a person whose erasure the hold's cluster had missed. So the hold has a copy
 * of this list. Each item is a cluster's ID u64, and the log index u64 up to which its erasures are
 * known. An erasure that the list omits counts as unknown, which can only keep records.
 */
#ifndef SR_STORAGE_STATE_ERASURE_KNOWN_ERASURES_H
#define SR_STORAGE_STATE_ERASURE_KNOWN_ERASURES_H

#include "base/buf.h"

#define SR_KNOWN_ERASURE_BYTES 16
/* Each takeover adds about one cluster, so this lasts for ten years of monthly ones. */
#define SR_KNOWN_ERASURES_BYTES_MAX ((size_t)128 * SR_KNOWN_ERASURE_BYTES)

struct sr_known_erasures {
    uint8_t bytes[SR_KNOWN_ERASURES_BYTES_MAX];
    size_t size;
};

/* Adds the erasures of @cluster_id up to @index. A full list drops the cluster that was added
 * first. */
void sr_known_erasures_add(struct sr_known_erasures *known, uint64_t cluster_id, uint64_t index);
/* Adds all items of the packed @list. */
void sr_known_erasures_add_list(struct sr_known_erasures *known, struct sr_bytes list);
/* Whether the packed @list has the erasure that @cluster_id has made at @index. */
bool sr_known_erasures_include(struct sr_bytes list, uint64_t cluster_id, uint64_t index);

#endif
