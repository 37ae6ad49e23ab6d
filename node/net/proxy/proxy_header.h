/* SPDX-License-Identifier: Apache-2.0
 *
 * A load balancer that forwards TCP hides the address of its client. With the PROXY protocol, it
 * sends that address in a header, before the client's first byte. This reads the headers of the
 * versions 1 and 2 (https://www.haproxy.org/download/2.6/doc/proxy-protocol.txt, sections 2.1 and
 * 2.2). The extensions of version 2 are skipped without being stored, and so is its optional
 * checksum. Any thread.
 */
#ifndef SR_NODE_NET_PROXY_PROXY_HEADER_H
#define SR_NODE_NET_PROXY_PROXY_HEADER_H

#include <sys/socket.h>

#include "base/buf.h"

/* The longest header of version 1. It also fits version 2 up to the end of its IP addresses. */
#define SR_PROXY_HEADER_BYTES_MAX 107

/* Initialize to zero. */
struct sr_proxy_header {
    /* The client, once the header is complete. Its family is AF_UNSPEC if the load balancer has
     * named none, as for its own health check. */
    struct sockaddr_storage source;
    size_t size;                              /* of the header so far */
    uint8_t start[SR_PROXY_HEADER_BYTES_MAX]; /* its first bytes */
};

enum sr_proxy_result { SR_PROXY_INCOMPLETE, SR_PROXY_COMPLETE, SR_PROXY_INVALID };

/* Consumes the bytes of the header from the start of @input, and no others. It may arrive in any
 * number of parts. Call this again only after SR_PROXY_INCOMPLETE. */
enum sr_proxy_result sr_proxy_header_read(struct sr_proxy_header *header, struct sr_bytes *input);
/* Whether @input has the start of a header, which neither TLS nor HTTP can begin with. */
bool sr_proxy_header_begins(struct sr_bytes input);

#endif
