/* SPDX-License-Identifier: Apache-2.0
 *
 * Ranges of IP addresses in CIDR notation (RFC 4632, RFC 4291). A socket that listens on "::"
 * reports IPv4 peers as IPv4-mapped IPv6 addresses, so all addresses are compared in that form.
 * Thread-safe.
 */
#ifndef SR_BASE_TEXT_IP_NETWORK_H
#define SR_BASE_TEXT_IP_NETWORK_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

struct sr_ip_network {
    uint8_t address[16]; /* the bits after the prefix are 0 */
    unsigned prefix_bits;
};

/* Parses @text, such as "10.0.4.0/24", "2001:db8::/32", or one address. Returns NULL, or else a
 * static text that states what is expected. A prefix of 0 is rejected. */
const char *sr_ip_network_parse(const char *text, struct sr_ip_network *ret);
/* Whether @network has the host of @address. False for a family other than IP. */
bool sr_ip_network_has(const struct sr_ip_network *network, const struct sockaddr_storage *address);

#endif
