/* SPDX-License-Identifier: Apache-2.0
 *
 * Restricts a loopback port to one Unix user, as the mode of its file restricts a Unix socket. Any
 * thread.
 */
#ifndef SR_CLI_PROXY_PEER_USER_H
#define SR_CLI_PROXY_PEER_USER_H

#include "base/err.h"

/* Succeeds only if the other end of the local TCP connection @fd is an open socket of this
 * process's effective user. SR_INVALID: it is another user's. SR_NOT_FOUND: it is closed.
 * SR_NETWORK: its owner cannot be determined. Does not block. */
int proxy_check_peer_user(int fd, struct sr_err *err);

#endif
