/* SPDX-License-Identifier: Apache-2.0
 *
 * Manages DIR/bootstrap-permission, without which an empty node helps to create no cluster
 * (decision 0365). sr_bootstrap_file_remove consumes it. All functions block; any thread.
 */
#ifndef SR_NODE_DATADIR_BOOTSTRAP_PERMISSION_H
#define SR_NODE_DATADIR_BOOTSTRAP_PERMISSION_H

#include <stdbool.h>

#include "base/err.h"

#define SR_BOOTSTRAP_PERMISSION_HOURS 24

struct sr_bootstrap_permission {
    /* The operator has confirmed that no cluster uses the backup targets that cannot be read. */
    bool ignores_unreadable_targets;
};

/* Durably stores or renews @permission in @data_dir, which is created if it is missing. Its node
 * may be running. @master_key_file may be NULL; it determines the owner of a new directory, as in
 * destination.h. Errors: SR_INVALID (the path), SR_IO, SR_NO_SPACE. */
int sr_bootstrap_permission_write(const char *data_dir, const char *master_key_file,
                                  struct sr_bootstrap_permission permission, struct sr_err *err);
/* Gets the permission in @data_dir. Any error means that the node has none, and @err explains that
 * to the operator: SR_NOT_FOUND, SR_TIMEOUT (it has expired), SR_LIMIT, SR_IO. */
int sr_bootstrap_permission_read(const char *data_dir, struct sr_bootstrap_permission *ret,
                                 struct sr_err *err);

#endif
