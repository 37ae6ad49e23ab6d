/* SPDX-License-Identifier: Apache-2.0
 *
 * The address of an endpoint. It needs no mutex.
 */
#ifndef SR_CLIENT_LIB_NET_ADDRESS_H
#define SR_CLIENT_LIB_NET_ADDRESS_H

#include <stdbool.h>
#include <stddef.h>

#define ADDRESS_URL_BYTES 280

struct address {
    char url[ADDRESS_URL_BYTES]; /* always with scheme and port */
    char host[256];              /* without brackets */
    char port[6];
    bool is_plain; /* http:// */
};

/* Parses @size bytes as "[https://]host[:port][/]". Returns false if they are invalid. */
bool address_parse(const char *text, size_t size, struct address *ret);

#endif
