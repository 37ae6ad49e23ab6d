/* SPDX-License-Identifier: Apache-2.0
 *
 * Spreads the requests for many pages of subject keys over several connections. A page takes about
 * ten round trips to another region, and backups wait for them. Private to node/backup.
 */
#ifndef SR_NODE_BACKUP_ERASURE_CONNECTIONS_H
#define SR_NODE_BACKUP_ERASURE_CONNECTIONS_H

#include "node/backup/context.h"
#include "storage/backup/parallel.h"

#define SR_KEY_CONNECTIONS_MAX 15

/* Further connections to the location of a target's keys, opened when needed. Zero it at first. */
struct sr_key_connections {
    struct sr_target *list[SR_KEY_CONNECTIONS_MAX];
    /* Where each reads the announcements before it writes; NULL: at its own location. */
    struct sr_target *guard_sources[SR_KEY_CONNECTIONS_MAX];
    atomic_size_t count;
};

/* An open location of subject keys. All is borrowed. */
struct sr_key_target {
    const struct sr_backup_context *context;
    const struct sr_config_target *config;
    struct sr_target *target;
    struct sr_key_connections *more; /* NULL: use only @target */
    bool is_mirrored;                /* a head or a page counts as intact only with its mirror */
    uint64_t lock_until_ms;          /* of the objects that are stored; 0: they are not locked */
};

/* Returns @target as the cluster's feature level uses it, without a lock. */
struct sr_key_target sr_key_target_of(const struct sr_backup_context *context,
                                      const struct sr_config_target *config,
                                      struct sr_target *target, struct sr_key_connections *more);
/* Returns for how many milliseconds the subject keys at @config are locked; 0: they are not. */
uint64_t sr_key_lock_ms(const struct sr_backup_context *context,
                        const struct sr_config_target *config);
/* Whether the cluster's feature level has mirrors and locks. A member of 0.9.0 would not delete a
 * mirror at an erasure, and would take a lock for a fault. */
bool sr_keys_are_protected(const struct sr_backup_context *context);

/* As sr_parallel_run, with each u32 in @indexes. Blocks. */
int sr_key_target_each(const struct sr_key_target *to, const struct sr_buf *indexes,
                       sr_parallel_call_cb call, void *arg, struct sr_err *err);
/* Any thread, once the context is stopping. */
void sr_key_connections_cancel(struct sr_key_connections *connections);
void sr_key_connections_close(struct sr_key_connections *connections);

#endif
