/* SPDX-License-Identifier: Apache-2.0
 *
 * DIR/rewrap, through which `strongroom key rotate-master` makes the running node rewrap its
 * keyring (decision 0157). An empty file is a request. The node removes it after a success, and
 * otherwise replaces it with the reason. All functions block.
 *
 * To rewrap is to encrypt the node's data keys with a new master key. The request is a file and not
 * an RPC, because an administrator's certificate does not belong on a node. It is explicit, because
 * rewrapping whenever the key file changes would lose the node if an operator undid a mistaken
 * edit.
 */
#ifndef SR_NODE_DATADIR_REWRAP_REQUEST_H
#define SR_NODE_DATADIR_REWRAP_REQUEST_H

#include <stdbool.h>

#include "base/err.h"

/* Creates a request in @dir, in place of any earlier request or failure. SR_IO, SR_NO_SPACE. */
int sr_rewrap_request_create(const char *dir, struct sr_err *err);
/* Returns SR_AGAIN while the request is pending, and SR_OK once it has succeeded. SR_REJECTED: @err
 * has the node's reason, and the file is removed. SR_IO. */
int sr_rewrap_request_poll(const char *dir, struct sr_err *err);

/* Whether @dir has a request. The node calls this function and the next. */
bool sr_rewrap_request_is_pending(const char *dir);
/* Ends the request. @failure is NULL after a success. SR_IO, SR_NO_SPACE: it is still pending. */
int sr_rewrap_request_finish(const char *dir, const char *failure, struct sr_err *err);

#endif
