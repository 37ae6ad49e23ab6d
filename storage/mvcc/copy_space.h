/* SPDX-License-Identifier: Apache-2.0
 *
 * Grants disk space to the tasks that build a copy of the state. The usable size leaves space for
 * only one copy (usable_size.h). Two tasks that started together would each find enough free space,
 * and could both fail halfway. So unless two copies fit, the tasks take turns.
 *
 * A snapshot or a repair requests nothing, because the member cannot serve without it. The other
 * tasks wait for its files to disappear, and fail before it does if the disk fills.
 *
 * All functions are thread-safe.
 */
#ifndef SR_STORAGE_MVCC_COPY_SPACE_H
#define SR_STORAGE_MVCC_COPY_SPACE_H

#include "storage/mvcc/store.h"

/* These are bits. */
enum sr_copy_task {
    SR_COPY_RESTORE_TEST = 1,
    SR_COPY_REENCRYPT = 2, /* a data key rotation or a defragmentation */
};

struct sr_copy_request {
    enum sr_copy_task task;
    const char *data_dir;   /* the task must have removed its earlier copy from it */
    uint64_t reserve_bytes; /* must remain free besides the copy */
};

struct sr_copy_grant {
    uint64_t state_bytes;   /* the size of the state for which there is space */
    uint64_t reserve_bytes; /* the task must fail when less than this is free */
};

/* Grants the space for a copy of @store, until it is released. It blocks only to measure the disk.
 * SR_AGAIN: another copy has the space. Call again within a few seconds to be next. SR_NO_SPACE:
 * the copy would not fit even alone. SR_IO. */
int sr_copy_space_acquire(struct sr_store *store, const struct sr_copy_request *request,
                          struct sr_copy_grant *ret, struct sr_err *err);
/* Call it when the copy no longer grows. It does nothing if @task has no grant. */
void sr_copy_space_release(struct sr_store *store, enum sr_copy_task task);
/* Returns whether a task is waiting for its turn. */
bool sr_copy_space_is_awaited(struct sr_store *store);

#endif
