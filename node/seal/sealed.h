/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a sealed node. It holds the lock of its data directory, responds to probes, and waits for
 * `strongroom node unseal`, which is an ordinary startup. Main thread only.
 */
#ifndef SR_NODE_SEAL_SEALED_H
#define SR_NODE_SEAL_SEALED_H

#include <stdatomic.h>

#include "node/config/config.h"

/* Call it first in main. True: this process has just sealed itself, and has now cleaned up. */
bool sr_sealed_resume(void);
/* Whether the node is sealed. @config may be NULL after the above was true. */
bool sr_node_is_sealed(const struct sr_config *config);
/* Waits for an unseal, and replaces *@config, which may be NULL, by rereading @path. SR_CLOSED:
 * @stop became true. SR_REJECTED: another process holds the directory. */
int sr_sealed_wait(const char *path, struct sr_config **config, const atomic_bool *stop,
                   struct sr_err *err);
/* Releases the admin port for startup. This function and the next one do nothing unless an unseal
 * is in progress. */
void sr_sealed_close_port(void);
/* Sends the result of startup to the unseal client. On @failure it seals again, and does not
 * return. */
void sr_sealed_respond(const struct sr_err *failure);

#endif
