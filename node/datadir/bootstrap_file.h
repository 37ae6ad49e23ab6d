/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes DIR/bootstrap, the durable state of an initial member whose data directory is
 * not initialized yet (decision 0069).
 *
 * An empty directory can mean a first start or a missing volume. So a new cluster starts only when
 * all initial members have found each other empty. They exchange their incarnations, which are
 * random numbers that identify their directories. This file keeps a node's incarnation and the
 * outcome across a restart during that exchange. Initializing the directory moves the result to
 * DIR/format, and removes this file.
 */
#ifndef SR_NODE_DATADIR_BOOTSTRAP_FILE_H
#define SR_NODE_DATADIR_BOOTSTRAP_FILE_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "proto/limits.h"

/* The incarnations of the initial members, in the order of their member IDs. They are hashed into
 * the cluster ID, so all members need the same order. */
struct sr_incarnations {
    size_t count;
    uint64_t values[SR_MEMBERS_MAX];
};

struct sr_bootstrap_state {
    uint64_t incarnation; /* of this data directory; never 0 */
    /* The first cluster that this node saw or created; 0: none. A node that has seen one must not
     * help to bootstrap another, even after a restart. */
    uint64_t cluster_id;
    struct sr_incarnations initial; /* of that cluster; empty until this node is part of it */
};

/* Returns the ID, never 0, of the cluster that the data directories @initial bootstrap from the
 * configuration with the hash @config_id. The incarnations make it unique, so empty nodes can never
 * start a cluster under the ID of the one that has the data. */
uint64_t sr_bootstrap_cluster_id(uint64_t config_id, const struct sr_incarnations *initial);

/* Reads the file in @dir. Errors: SR_NOT_FOUND, SR_CORRUPT, SR_IO. */
int sr_bootstrap_file_read(const char *dir, struct sr_bootstrap_state *ret, struct sr_err *err);
/* These durably write or remove the bootstrap file. Errors: SR_IO, SR_NO_SPACE. Removing a missing
 * file succeeds. The file must not outlive the initialization. With it, a directory that has lost
 * its data could start again under the same incarnation, and its peers would not notice. */
int sr_bootstrap_file_write(const char *dir, const struct sr_bootstrap_state *state,
                            struct sr_err *err);
int sr_bootstrap_file_remove(const char *dir, struct sr_err *err); /* and the permission */

#endif
