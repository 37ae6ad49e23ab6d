/* SPDX-License-Identifier: Apache-2.0
 *
 * A sealed node. It holds the lock of its data directory, answers probes, and waits for `strongroom
 * unseal`. The unseal is an ordinary start. Main thread only.
 */
#ifndef SR_NODE_SEAL_SEALED_H
#define SR_NODE_SEAL_SEALED_H

#include <stdatomic.h>

#include "node/config/config.h"

/* Call it first in main. True: this process has just sealed itself, and has now cleaned up. */
bool sr_sealed_resume(const char *program);
/* Whether the node is sealed. @config may be NULL after the above was true. */
bool sr_node_is_sealed(const struct sr_config *config);
/* Wait for an unseal, and replace *@config, which may be NULL, by what @path says then. SR_CLOSED:
 * @stop became true. SR_REJECTED: another process has the directory. */
int sr_sealed_wait(const char *path, struct sr_config **config, const atomic_bool *stop,
                   struct sr_err *err);
/* The start needs the admin port now. This and the next do nothing unless an unseal is under way.
 */
void sr_sealed_close_port(void);
/* Tell who has asked how the start went. With a @failure it seals again, and does not return. */
void sr_sealed_respond(const struct sr_err *failure);

#endif
