/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses and compares ranges of IP addresses (ip_network.h).
 */
#include "base/text/ip_network.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#define ADDRESS_BITS 128
#define IPV4_BITS    32

static void map_ipv4(const struct in_addr *address, uint8_t out[16])
{
    memset(out, 0, 10);
    memset(out + 10, 0xff, 2);
    memcpy(out + 12, address, sizeof(*address));
}

static void clear_host_bits(uint8_t address[16], unsigned prefix_bits)
{
    for (unsigned bit = prefix_bits; bit < ADDRESS_BITS; bit++) {
        address[bit / 8] &= (uint8_t) ~(0x80 >> bit % 8);
    }
}

/* Returns the number of bits in an address of the family of @host, or 0 if it is none. */
static unsigned parse_host(const char *host, uint8_t out[16])
{
    struct in_addr ipv4;
    if (inet_pton(AF_INET, host, &ipv4) == 1) {
        map_ipv4(&ipv4, out);
        return IPV4_BITS;
    }
    return inet_pton(AF_INET6, host, out) == 1 ? ADDRESS_BITS : 0;
}

const char *sr_ip_network_parse(const char *text, struct sr_ip_network *ret)
{
    char host[INET6_ADDRSTRLEN] = "";
    size_t host_size = strcspn(text, "/");
    if (host_size < sizeof(host)) {
        memcpy(host, text, host_size);
    }
    unsigned family_bits = parse_host(host, ret->address);
    if (family_bits == 0) {
        return "must be an IP address, or a network such as 10.0.4.0/24";
    }
    unsigned long bits = family_bits;
    if (text[host_size] == '/') {
        const char *digits = text + host_size + 1;
        bits = digits[strspn(digits, "0123456789")] == 0 ? strtoul(digits, NULL, 10) : 0;
    }
    if (bits == 0 || bits > family_bits) {
        return "must have a prefix length from 1 to 32, or to 128 for IPv6";
    }
    ret->prefix_bits = ADDRESS_BITS - family_bits + (unsigned)bits;
    /* "10.0.4.7/24" may mean the host or its network, which has 255 more. */
    uint8_t first[16];
    memcpy(first, ret->address, sizeof(first));
    clear_host_bits(first, ret->prefix_bits);
    return memcmp(first, ret->address, sizeof(first)) == 0
               ? NULL
               : "must have no bits set after its prefix length";
}

bool sr_ip_network_has(const struct sr_ip_network *network, const struct sockaddr_storage *address)
{
    uint8_t host[16];
    if (address->ss_family == AF_INET) {
        map_ipv4(&((const struct sockaddr_in *)address)->sin_addr, host);
    } else if (address->ss_family == AF_INET6) {
        memcpy(host, &((const struct sockaddr_in6 *)address)->sin6_addr, sizeof(host));
    } else {
        return false;
    }
    clear_host_bits(host, network->prefix_bits);
    return memcmp(host, network->address, sizeof(host)) == 0;
}
