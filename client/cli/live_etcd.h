/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches the snapshot of an etcd that runs, for `strongroom import --endpoints`. The snapshot is
 * in the clear, so it goes into a file in memory.
 */
#ifndef SR_CLIENT_CLI_LIVE_ETCD_H
#define SR_CLIENT_CLI_LIVE_ETCD_H

#include "client/cli/remote.h"

struct sr_live_etcd {
    struct sr_remote options; /* as sr_remote_option leaves them: the environment is not for etcd */
    char *user;               /* NULL: nobody logs in */
    const char *password_file; /* its first line is the password of the user */
};

/* Fetch from the first endpoint that gives a whole snapshot, and tell on standard error why the
 * others did not. The snapshot has every write that was acknowledged before. Blocks. The caller
 * closes *ret_fd. *ret_revision is what etcd had afterwards. SR_NETWORK: all endpoints failed. */
int sr_live_etcd_fetch(const struct sr_live_etcd *etcd, int *ret_fd, int64_t *ret_revision,
                       struct sr_err *err);

#endif
