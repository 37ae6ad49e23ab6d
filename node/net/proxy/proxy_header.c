/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the header of the PROXY protocol (proxy_header.h). The first byte selects the version:
 *
 *    1   the line "PROXY TCP4 source destination source-port destination-port\r\n", with TCP6
 *        likewise, or a line that begins with "PROXY UNKNOWN"
 *    2   a signature of 12 bytes; the version and command u8; the family and transport u8; the size
 *        of the rest u16; both addresses; both ports; extensions
 */
#include "node/net/proxy/proxy_header.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

static const char v1_signature[] = "PROXY ";
static const char v2_signature[] = "\r\n\r\n\0\r\nQUIT\n";
#define V1_SIGNATURE_BYTES (sizeof(v1_signature) - 1)
#define V2_SIGNATURE_BYTES (sizeof(v2_signature) - 1)

#define V2_COMMAND_AT      12
#define V2_PROTOCOL_AT     13
#define V2_SIZE_AT         14
#define V2_FIXED_BYTES     16
#define V2_LOCAL           0x20 /* the load balancer's own connection */
#define V2_PROXY           0x21
#define V2_TCP4            0x11
#define V2_TCP6            0x21

bool sr_proxy_header_begins(struct sr_bytes input)
{
    return input.size >= V1_SIGNATURE_BYTES &&
           (memcmp(input.data, v1_signature, V1_SIGNATURE_BYTES) == 0 ||
            memcmp(input.data, v2_signature, V1_SIGNATURE_BYTES) == 0);
}

/* @host has 4 or 16 bytes, in network order. */
static void set_source(struct sr_proxy_header *header, int family, const uint8_t *host,
                       uint16_t port)
{
    if (family == AF_INET) {
        struct sockaddr_in source = {.sin_family = AF_INET, .sin_port = htons(port)};
        memcpy(&source.sin_addr, host, sizeof(source.sin_addr));
        memcpy(&header->source, &source, sizeof(source));
    } else {
        struct sockaddr_in6 source = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
        memcpy(&source.sin6_addr, host, sizeof(source.sin6_addr));
        memcpy(&header->source, &source, sizeof(source));
    }
}

/* ---- Version 1 ---- */

/* These two take the next word of @line. False: it is missing or malformed. */
static bool take_host(char **line, int family, uint8_t out[16])
{
    const char *word = strsep(line, " ");
    return word != NULL && inet_pton(family, word, out) == 1;
}

static bool take_port(char **line, uint16_t *ret)
{
    const char *word = strsep(line, " ");
    if (word == NULL || word[0] == 0 || word[strspn(word, "0123456789")] != 0) {
        return false;
    }
    unsigned long port = strtoul(word, NULL, 10);
    *ret = (uint16_t)port;
    return port <= UINT16_MAX;
}

/* @line is the header after its signature, without its end. */
static bool parse_line(struct sr_proxy_header *header, char *line)
{
    const char *protocol = strsep(&line, " ");
    if (strcmp(protocol, "TCP4") != 0 && strcmp(protocol, "TCP6") != 0) {
        return strcmp(protocol, "UNKNOWN") == 0;
    }
    int family = protocol[3] == '4' ? AF_INET : AF_INET6;
    uint8_t source[16];
    uint8_t destination[16];
    uint16_t port = 0;
    if (!take_host(&line, family, source) || !take_host(&line, family, destination) ||
        !take_port(&line, &port) || !take_port(&line, &(uint16_t){0}) || line != NULL) {
        return false;
    }
    set_source(header, family, source, port);
    return true;
}

static enum sr_proxy_result check_v1(struct sr_proxy_header *header)
{
    const size_t size = header->size;
    const uint8_t last = header->start[size - 1];
    if (size <= V1_SIGNATURE_BYTES) {
        return last == (uint8_t)v1_signature[size - 1] ? SR_PROXY_INCOMPLETE : SR_PROXY_INVALID;
    }
    if (last != '\n') {
        /* A NUL would hide the rest of the line from parse_line. */
        return last != 0 && size < sizeof(header->start) ? SR_PROXY_INCOMPLETE : SR_PROXY_INVALID;
    }
    if (header->start[size - 2] != '\r') {
        return SR_PROXY_INVALID;
    }
    header->start[size - 2] = 0;
    return parse_line(header, (char *)header->start + V1_SIGNATURE_BYTES) ? SR_PROXY_COMPLETE
                                                                          : SR_PROXY_INVALID;
}

/* ---- Version 2 ---- */

static uint16_t get_u16(const uint8_t *in)
{
    return (uint16_t)(in[0] << 8 | in[1]);
}

static bool parse_addresses(struct sr_proxy_header *header)
{
    const uint8_t protocol = header->start[V2_PROTOCOL_AT];
    /* With another protocol, such as a Unix socket, the client has no address that we could show.
     */
    if (header->start[V2_COMMAND_AT] == V2_LOCAL || (protocol != V2_TCP4 && protocol != V2_TCP6)) {
        return true;
    }
    const size_t host_bytes = protocol == V2_TCP4 ? 4 : 16;
    if (header->size < V2_FIXED_BYTES + 2 * (host_bytes + sizeof(uint16_t))) {
        return false;
    }
    const uint8_t *hosts = header->start + V2_FIXED_BYTES;
    set_source(header, protocol == V2_TCP4 ? AF_INET : AF_INET6, hosts,
               get_u16(hosts + 2 * host_bytes));
    return true;
}

static enum sr_proxy_result check_v2(struct sr_proxy_header *header)
{
    const size_t size = header->size;
    if (size <= V2_SIGNATURE_BYTES) {
        return header->start[size - 1] == (uint8_t)v2_signature[size - 1] ? SR_PROXY_INCOMPLETE
                                                                          : SR_PROXY_INVALID;
    }
    const uint8_t command = header->start[V2_COMMAND_AT];
    if (command != V2_LOCAL && command != V2_PROXY) {
        return SR_PROXY_INVALID;
    }
    if (size < V2_FIXED_BYTES ||
        size < V2_FIXED_BYTES + (size_t)get_u16(header->start + V2_SIZE_AT)) {
        return SR_PROXY_INCOMPLETE;
    }
    return parse_addresses(header) ? SR_PROXY_COMPLETE : SR_PROXY_INVALID;
}

/* Checking each byte rejects a connection without a header at its first one, instead of at a
 * timeout. */
enum sr_proxy_result sr_proxy_header_read(struct sr_proxy_header *header, struct sr_bytes *input)
{
    enum sr_proxy_result result = SR_PROXY_INCOMPLETE;
    for (; result == SR_PROXY_INCOMPLETE && input->size > 0; input->data++, input->size--) {
        if (header->size < sizeof(header->start)) {
            header->start[header->size] = input->data[0];
        }
        header->size++;
        sr_check(header->size > 0); /* no header is long enough to wrap it */
        result = header->start[0] == (uint8_t)v1_signature[0] ? check_v1(header) : check_v2(header);
    }
    return result;
}
