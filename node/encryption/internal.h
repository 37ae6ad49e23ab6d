/* SPDX-License-Identifier: Apache-2.0
 *
 * The inside of struct sr_rotation, and what its files call of each other.
 */
#ifndef SR_NODE_ENCRYPTION_INTERNAL_H
#define SR_NODE_ENCRYPTION_INTERNAL_H

#include "node/encryption/reencrypt.h"
#include "node/encryption/rotation.h"
#include "storage/state/cluster/cluster.h"

struct sr_rotation {
    struct sr_rotation_options options;
    const struct sr_config *_Atomic config;
    pthread_t thread;
    atomic_bool stop;
    uint64_t started_ms;
    _Atomic uint64_t serving_since_ms;   /* since when the node serves; 0: not yet */
    pthread_mutex_t rotate_mutex;        /* held while a key changes, which may take long */
    _Atomic uint64_t rewrapped_until_ms; /* see master_key.c */
    _Atomic uint64_t uses_offset;        /* see uses.c */

    pthread_mutex_t mutex; /* guards the next three */
    struct sr_err blockers[SR_KEY_KINDS];
    struct sr_key_info recovery[SR_RECOVERY_KEYS_MAX];
    size_t recovery_count;

    /* The thread's own. */
    struct sr_reencrypt reencrypt;
    bool is_reencrypted;     /* and the node was told */
    uint64_t truncate_index; /* former keys have sealed the log up to here */
    uint64_t lock_epoch;     /* of the cluster record, when it was last looked at */
    uint64_t lock_since_ms;  /* since when it has that epoch */
    bool has_restart_lock;
    uint64_t retry_after_ms; /* the lock is not requested before this, because of: */
    struct sr_err rejection;
    uint64_t uses_saved;
    struct sr_defragment_run {
        uint64_t number;    /* the last request that it serves; 0: none runs */
        uint64_t index;     /* that must be flushed before the file is measured */
        bool was_flushed;   /* and compacted, in the previous round */
        bool is_copying;    /* the file was measured, and is worth copying */
        uint64_t copied_ms; /* when the copy was complete; 0: not yet */
    } defragment;
};

static inline uint64_t sr_rotation_now_ms(void)
{
    return sr_clock_monotonic_ns() / 1000000u;
}

/* master_key.c. The three functions that change a kind of key need `changing`. */
int sr_master_key_rewrap(struct sr_rotation *rotation, const char *actor, struct sr_err *err);
/* Take a new master key if the present one is due. SR_NOT_FOUND: the source has none. */
int sr_master_key_maintain(struct sr_rotation *rotation, struct sr_err *err);
/* Ask the source for the master keys. SR_KEY: also if none of them wraps the keyring. Free @ret in
 * any case. This and the next need `changing`. */
int sr_rotation_get_master_keys(struct sr_rotation *rotation, struct sr_master_keys **ret,
                                struct sr_err *err);
int sr_rotation_write(struct sr_rotation *rotation, const struct sr_master_keys *master_keys,
                      enum sr_keyring_change change, const char *actor, struct sr_err *err);
/* Fails as sr_rotation_get_master_keys. Takes `changing`. */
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
/* Take the next step towards the end of the former data keys. SR_AGAIN: it waits for others. */
int sr_data_key_step(struct sr_rotation *rotation, struct sr_err *err);
/* Bring the copy of the state up to date, and restart with it if the cluster allows that now.
 * SR_OK or SR_AGAIN while it waits; is_reencrypted tells whether the restart has begun. */
int sr_data_key_replace_state(struct sr_rotation *rotation, struct sr_err *err);

/* defragment.c: take the next step of a requested defragmentation. False: none is requested. */
bool sr_defragment_step(struct sr_rotation *rotation);

/* backup_secret.c */
int sr_backup_secret_rotate(struct sr_rotation *rotation, const char *actor, struct sr_err *err);
/* Tell the catalogue how old its secret is, unless it knows. */
int sr_backup_secret_backfill_time(struct sr_rotation *rotation, struct sr_err *err);

/* restart_lock.c */
/* SR_AGAIN: the cluster cannot spare this node now. Otherwise, with @acquire, the turn is ours. */
int sr_rotation_request_restart(struct sr_rotation *rotation, bool acquire, struct sr_err *err);
/* Release the restart lock if this node holds it, is caught up, and is not stopping. This also ends
 * the lock of a drain. Sets has_restart_lock. */
void sr_rotation_release_lock(struct sr_rotation *rotation);

/* uses.c: of the active data key. Saving needs `changing`. */
uint64_t sr_uses_count(const struct sr_rotation *rotation);
void sr_uses_set(struct sr_rotation *rotation, uint64_t uses);
void sr_uses_load(struct sr_rotation *rotation);
void sr_uses_save(struct sr_rotation *rotation);

#endif
