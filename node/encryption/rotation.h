/* SPDX-License-Identifier: Apache-2.0
 *
 * Rotates a node's keys while it serves: on request, by age, and by number of uses. A background
 * thread completes each rotation, also after a crash (decisions 0063 and 0064).
 */
#ifndef SR_NODE_ENCRYPTION_ROTATION_H
#define SR_NODE_ENCRYPTION_ROTATION_H

#include "node/cluster/defragment_queue.h"
#include "node/consensus/proposer.h"
#include "node/datadir/datadir.h"
#include "node/encryption/key_list.h"

struct sr_rotation;

/* All of it must outlive the rotation's thread. */
struct sr_rotation_options {
    const struct sr_datadir *dir;
    struct sr_store *store;
    struct sr_raftlog *log;
    struct sr_consensus *consensus;
    struct sr_proposer *proposer;
    struct sr_defragment_queue *defragment; /* served by the same thread, with the same copy */
    const atomic_bool *stopping;            /* the node is shutting down */
    /* The state is re-encrypted, and this node holds the restart lock: shut down gracefully and
     * restart. Called once, on the rotation thread. */
    void (*on_reencrypted)(void *arg);
    void *arg;
};

struct sr_rotation *sr_rotation_start(const struct sr_rotation_options *options,
                                      const struct sr_config *config);
/* Reports that the node is serving on all its ports, so the restart lock may be released. */
void sr_rotation_set_serving(struct sr_rotation *rotation);
/* Applies @config, which must outlive the rotation. Reads files, so not on an event loop. */
void sr_rotation_configure(struct sr_rotation *rotation, const struct sr_config *config);
/* Stops the thread and rejects further rotations. Call it after the proposer has stopped, and
 * before consensus does. Accepts NULL. */
void sr_rotation_stop(struct sr_rotation *rotation);
/* Frees @rotation. Call it right before the store and log are closed. After on_reencrypted, and if
 * the node @is_healthy, this installs the re-encrypted state. Accepts NULL. */
void sr_rotation_free(struct sr_rotation *rotation, bool is_healthy);

/* Rotates the master key, the data key, or the backup secret on behalf of @actor. Returns when the
 * new key is in use. SR_NOT_FOUND: the source has no new master key. SR_KEY: the source failed.
 * SR_REJECTED, SR_AGAIN, SR_IO, SR_NO_SPACE. Blocks, so not on an event loop. */
int sr_rotation_rotate(struct sr_rotation *rotation, enum sr_key_kind kind, const char *actor,
                       struct sr_err *err);
/* The keys as they are now; release the list with sr_free. Does not block. Any thread. */
struct sr_key_list *sr_rotation_list(struct sr_rotation *rotation);

#endif
