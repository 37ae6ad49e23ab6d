/* SPDX-License-Identifier: Apache-2.0
 *
 * What the two threads of a detached target share. detached.c has the caller's side,
 * detached_worker.c has the thread.
 *
 *            the caller asks         the thread is done
 *   IDLE ─────────────────────► ASKED ────────────────► DONE ──the caller takes the result──► IDLE
 *                                │ ▲
 *        bytes or objects for    ▼ │ the caller has
 *        the caller             TOLD  taken them
 *
 * If the caller gives up, the thread finishes its call, cleans up and goes back to IDLE.
 *
 * Strings and bytes are copied for the thread, because the caller may be gone when the thread
 * reads them. What the thread gives to the caller stays unchanged until the caller has answered or
 * given up.
 */
#ifndef SR_STORAGE_TARGET_DETACHED_INTERNAL_H
#define SR_STORAGE_TARGET_DETACHED_INTERNAL_H

#include <pthread.h>

#include "base/buf.h"
#include "storage/target/target_impl.h"

enum state { IDLE, RUNNING, CHUNK_READY, DONE };
enum call { PROBE, PUT_BEGIN, PUT_WRITE, PUT_FINISH, PUT_ABORT, GET, HEAD, LIST, REMOVE, CLEAN };

struct job {
    enum call call;
    char name[SR_TARGET_NAME_MAX]; /* or prefix */
    struct sr_target_put_options options;
    uint64_t offset, size, before_ms;
    /* Results. */
    int status;
    struct sr_err err;
    struct sr_target_object object;
    uint64_t count;
};

/* Shared by both threads. The worker thread frees it, if it was started. */
struct sr_detached_worker {
    struct sr_target *inner;
    pthread_mutex_t mutex; /* protects the fields below */
    pthread_cond_t changed;
    enum state state;
    bool abandoned; /* the caller no longer waits for the job */
    bool closed;    /* no more jobs will be submitted */
    struct job job;
    struct sr_buf data;        /* to be put */
    struct sr_target_put *put; /* the open put of inner; worker thread only */
    const void *chunk;         /* to the caller: bytes, or objects */
    size_t chunk_size;
    int reply; /* the caller's */
    struct sr_err reply_err;
};

void *sr_detached_run(void *arg);
void sr_detached_worker_free(struct sr_detached_worker *worker);

#endif
