/* SPDX-License-Identifier: Apache-2.0
 *
 * The definition of struct sr_rotation, and the functions shared within node/encryption.
 */
#ifndef SR_NODE_ENCRYPTION_INTERNAL_H
#define SR_NODE_ENCRYPTION_INTERNAL_H

#include "base/worker.h"
#include "node/encryption/reencrypt.h"
#include "node/encryption/rotation.h"
#include "storage/state/cluster/cluster.h"

struct sr_rotation {
    struct sr_rotation_options options;
    const struct sr_config *_Atomic config;
    struct sr_worker worker;
    uint64_t started_ms;
    _Atomic uint64_t serving_since_ms;   /* since when the node serves; 0: not yet */
    pthread_mutex_t rotate_mutex;        /* held while a key changes, which may take long */
    _Atomic uint64_t rewrapped_until_ms; /* see master_key.c */
    uint64_t age_report_due_ms;          /* likewise; monotonic, and only for the rotation thread */
    _Atomic uint64_t uses_offset;        /* see uses.c */

    pthread_mutex_t mutex; /* guards the next three */
    struct sr_err blockers[SR_KEY_KINDS];
    struct sr_key_info recovery[SR_RECOVERY_KEYS_MAX];
    size_t recovery_count;

    /* Only for the rotation thread. */
    struct sr_reencrypt reencrypt;
    bool is_reencrypted;     /* the copy is ready, and the restart has started */
    uint64_t truncate_index; /* the log is encrypted with previous keys up to here */
    uint64_t lock_epoch;     /* of the membership, when it was last read */
    uint64_t lock_since_ms;  /* when that epoch was first seen */
    bool has_restart_lock;
    uint64_t retry_after_ms; /* the lock is not requested before this, because of: */
    struct sr_err rejection;
    uint64_t uses_saved;
    uint32_t erased_key_id; /* these two are from before the start, and constant */
    uint64_t erased_ms;
    struct sr_defragment_run {
        uint64_t number;        /* the last request that it serves; 0: none runs */
        uint64_t index;         /* that must be flushed before the file is measured */
        bool was_flushed;       /* and compacted, in the previous round */
        bool is_copying;        /* the file was measured, and is worth copying */
        uint64_t waiting_ms;    /* since when it waits without progress; 0: not yet */
        uint64_t awaited_bytes; /* the furthest that the work for which it waits has come */
        bool was_copied;        /* a copy has been complete */
    } defragment;
};

/* master_key.c. The three functions that rotate a kind of key require rotate_mutex. */
int sr_master_key_rewrap(struct sr_rotation *rotation, const char *actor, struct sr_err *err);
/* Rotates the master key if it is due. SR_NOT_FOUND: the source has no new one. */
int sr_master_key_maintain(struct sr_rotation *rotation, struct sr_err *err);
/* Serves DIR/rewrap (node/datadir/rewrap_request.h). SR_NOT_FOUND (without @err): there is no
 * request. SR_REJECTED: it has failed. Other errors: it is still pending. Takes rotate_mutex. */
int sr_master_key_serve_request(struct sr_rotation *rotation, struct sr_err *err);
/* Gets the master keys from their source. SR_KEY: also if none of them wraps the keyring. Always
 * free @ret. This function and the next one require rotate_mutex. */
int sr_rotation_get_master_keys(struct sr_rotation *rotation, struct sr_master_keys **ret,
                                struct sr_err *err);
int sr_rotation_write(struct sr_rotation *rotation, const struct sr_master_keys *master_keys,
                      enum sr_keyring_change change, const char *actor, struct sr_err *err);
/* Fails like sr_rotation_get_master_keys. Takes rotate_mutex. */
int sr_rotation_check_source(struct sr_rotation *rotation, struct sr_err *err);

/* rotation.c */
/* Returns SR_REJECTED until the cluster has its membership, which holds the restart lock. */
int sr_rotation_check_membership(const struct sr_rotation *rotation, struct sr_err *err);
/* The outcome of a proposal as SR_OK or SR_AGAIN. */
int sr_rotation_outcome(enum sr_api_error error, struct sr_err *err);

/* key_list.c: whether the active key of @kind is too old, or was used too often. */
bool sr_rotation_is_due(struct sr_rotation *rotation, enum sr_key_kind kind);

/* data_key.c */
int sr_data_key_rotate(struct sr_rotation *rotation, const char *actor, struct sr_err *err);
/* Takes the next step toward destroying the previous data keys. SR_AGAIN: waiting for other
 * members. */
int sr_data_key_step(struct sr_rotation *rotation, struct sr_err *err);
/* Brings the copy of the state up to date, and restarts with it if that is safe now. SR_OK, or
 * SR_AGAIN while waiting; is_reencrypted shows whether the restart has started. */
int sr_data_key_replace_state(struct sr_rotation *rotation, struct sr_err *err);

/* defragment.c: take the next step of a requested defragmentation. False: none is requested. */
bool sr_defragment_step(struct sr_rotation *rotation);

/* backup_secret.c */
int sr_backup_secret_rotate(struct sr_rotation *rotation, const char *actor, struct sr_err *err);
/* Records the backup secret's creation time in the catalog, if it is missing. */
int sr_backup_secret_backfill_time(struct sr_rotation *rotation, struct sr_err *err);

/* restart_lock.c */
/* SR_AGAIN: this node cannot safely restart now. Otherwise, with @acquire, it holds the lock. */
int sr_rotation_request_restart(struct sr_rotation *rotation, bool acquire, struct sr_err *err);
/* Releases the restart lock if this node holds it, is caught up, and is not stopping. This also
 * releases the lock of a drain. Sets has_restart_lock. */
void sr_rotation_release_lock(struct sr_rotation *rotation);

/* uses.c: of the active data key. Saving requires rotate_mutex. */
uint64_t sr_uses_count(const struct sr_rotation *rotation);
void sr_uses_set(struct sr_rotation *rotation, uint64_t uses);
void sr_uses_load(struct sr_rotation *rotation);
void sr_uses_save(struct sr_rotation *rotation);
/* The time of the first erasure whose index entries the data key @key_id may decrypt; 0: none. */
uint64_t sr_uses_erased_ms(const struct sr_rotation *rotation, uint32_t key_id);

#endif
