/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses and formats socket addresses, written as "host:port" in the configuration and in logs.
 */
#ifndef SR_NODE_NET_ADDRESS_H
#define SR_NODE_NET_ADDRESS_H

#include <netinet/in.h>
#include <stdbool.h>
#include <sys/socket.h>

#include "base/err.h"

/* Fits the longest DNS name (RFC 1035) or numeric address, including the NUL. */
#define SR_HOST_TEXT_MAX 256
/* "[" IPv6 with scope "]:65535", including the NUL. */
#define SR_ADDRESS_TEXT_MAX 72

/* Resolves @text ("127.0.0.1:2379", "[::1]:2379", "db-1.zone-a:2380") to one address. May block, so
 * never call it on an event loop. SR_INVALID: malformed text. SR_NETWORK: unknown name. */
int sr_address_resolve(const char *text, struct sockaddr_storage *ret_address, struct sr_err *err);

/* Like sr_address_resolve, but never blocks: returns SR_NOT_FOUND for a host name. */
int sr_address_numeric(const char *text, struct sockaddr_storage *ret_address, struct sr_err *err);

/* Splits @text into host (without brackets) and decimal port. SR_INVALID if it is malformed. */
int sr_address_split(const char *text, char ret_host[SR_HOST_TEXT_MAX], char ret_port[6],
                     struct sr_err *err);

/* Formats @address for logs; "?" for a family other than IP. */
void sr_address_format(const struct sockaddr *address, char out[SR_ADDRESS_TEXT_MAX]);

/* Whether two sockets cannot listen on @a and @b at the same time. */
bool sr_addresses_conflict(const struct sockaddr_storage *a, const struct sockaddr_storage *b);

/* Returns the size of the address structure for the family of @address. */
socklen_t sr_address_size(const struct sockaddr_storage *address);

#endif
