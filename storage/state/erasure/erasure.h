/* SPDX-License-Identifier: Apache-2.0
 *
 * What the cluster knows of subjects and their erasures (proto/subjects.proto, decision 0062). Any
 * thread.
 */
#ifndef SR_STORAGE_STATE_ERASURE_ERASURE_H
#define SR_STORAGE_STATE_ERASURE_ERASURE_H

#include "proto/limits.h"
#include "proto/subjects.pb-c.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/store.h"

/* A copy of the current record; free it with sr_erasure_free. While there is none, it is empty. */
Strongroom__ErasureState *sr_store_erasure(struct sr_store *store);
/* The same, with the point of the table and the applied index that belong to it. */
Strongroom__ErasureState *sr_store_erasure_at(struct sr_store *store,
                                              struct sr_subjects_point *ret_point,
                                              uint64_t *ret_index);
void sr_erasure_free(Strongroom__ErasureState *state); /* NULL is fine */

/* Whether @state is still that of the cluster that this one was made from. */
bool sr_erasure_is_inherited(const struct sr_store *store, const Strongroom__ErasureState *state);
/* Whether a compaction up to @revision has finished in this node's database. */
bool sr_erasure_is_compacted(const struct sr_store *store, int64_t revision);
/* Whether @state has the pattern @text. */
bool sr_erasure_has_pattern(const Strongroom__ErasureState *state, const char *text);
/* What @state says of the member @id, or of the target @name: zeros if it says nothing. */
const Strongroom__ErasureMember *sr_erasure_member(const Strongroom__ErasureState *state,
                                                   uint64_t id);
const Strongroom__ErasureTarget *sr_erasure_target(const Strongroom__ErasureState *state,
                                                   const char *name);

#define SR_KEY_HOLDERS_MAX (SR_MEMBERS_MAX + SR_BACKUP_TARGETS_MAX)

/* All that may have keys: the members, and the targets of the backup catalogue. */
struct sr_key_holders {
    struct sr_key_holder {
        char name[SR_BACKUP_NAME_BYTES_MAX + 1];
        uint64_t member; /* 0: it is a target */
        uint64_t destroyed;
    } list[SR_KEY_HOLDERS_MAX];
    size_t count;
    uint64_t on_members; /* erasures up to this number are done on all members */
    uint64_t completed;  /* and up to this one they are complete */
};

/* Find out how far the erasures of @state are. */
void sr_erasure_holders(struct sr_store *store, const Strongroom__ErasureState *state,
                        struct sr_key_holders *ret);

#endif
