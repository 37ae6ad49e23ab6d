/* SPDX-License-Identifier: Apache-2.0
 *
 * Edits and searches the packed list. It can come from a backup, so an incomplete item is ignored.
 */
#include "storage/state/erasure/known_erasures.h"

#include <string.h>

/* Returns the offset of the item of @cluster_id in @list, or else the size of that. */
static size_t find(struct sr_bytes list, uint64_t cluster_id)
{
    for (size_t at = 0; at + SR_KNOWN_ERASURE_BYTES <= list.size; at += SR_KNOWN_ERASURE_BYTES) {
        if (sr_get_u64(list.data + at) == cluster_id) {
            return at;
        }
    }
    return list.size;
}

void sr_known_erasures_add(struct sr_known_erasures *known, uint64_t cluster_id, uint64_t index)
{
    size_t at = find((struct sr_bytes){known->bytes, known->size}, cluster_id);
    if (at < known->size && sr_get_u64(known->bytes + at + sizeof(cluster_id)) >= index) {
        return;
    }
    if (at == SR_KNOWN_ERASURES_BYTES_MAX) {
        at -= SR_KNOWN_ERASURE_BYTES;
        memmove(known->bytes, known->bytes + SR_KNOWN_ERASURE_BYTES, at);
    } else if (at == known->size) {
        known->size += SR_KNOWN_ERASURE_BYTES;
    }
    sr_put_u64(known->bytes + at, cluster_id);
    sr_put_u64(known->bytes + at + sizeof(cluster_id), index);
}

void sr_known_erasures_add_list(struct sr_known_erasures *known, struct sr_bytes list)
{
    for (size_t at = 0; at + SR_KNOWN_ERASURE_BYTES <= list.size; at += SR_KNOWN_ERASURE_BYTES) {
        sr_known_erasures_add(known, sr_get_u64(list.data + at),
                              sr_get_u64(list.data + at + sizeof(uint64_t)));
    }
}

bool sr_known_erasures_include(struct sr_bytes list, uint64_t cluster_id, uint64_t index)
{
    size_t at = find(list, cluster_id);
    return at < list.size && sr_get_u64(list.data + at + sizeof(cluster_id)) >= index;
}
