/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses endpoint addresses. They have no user, path, or query, so this is not a full URL parser.
 *
 * Addresses come from the configuration and from the member lists of servers, so the text is
 * untrusted. The URL is rebuilt from its parts, because endpoints are compared by it: "a" and
 * "https://a:2379/" must not get two connections.
 */
#include "client/lib/net/address.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"
#define NAME   DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-_"

static bool skip(char **at, const char *word)
{
    bool is_there = strncmp(*at, word, strlen(word)) == 0;
    *at += is_there ? strlen(word) : 0;
    return is_there;
}

bool address_parse(const char *text, size_t size, struct address *ret)
{
    char copy[ADDRESS_URL_BYTES] = {0};
    /* The text need not end with a NUL, and the functions below need one. */
    if (size >= sizeof(copy)) {
        return false;
    }
    char *at = memcpy(copy, text, size);
    *ret = (struct address){.is_plain = !skip(&at, "https://") && skip(&at, "http://")};
    bool is_ipv6 = skip(&at, "[");
    size_t host_size = strspn(at, is_ipv6 ? DIGITS "abcdefABCDEF:." : NAME);
    if (host_size == 0 || host_size >= sizeof(ret->host)) {
        return false;
    }
    memcpy(ret->host, at, host_size);
    at += host_size;
    if (is_ipv6 && !skip(&at, "]")) {
        return false;
    }
    unsigned long port = 2379;
    if (skip(&at, ":")) {
        /* strtoul alone would also accept a sign or white space. */
        port = strspn(at, DIGITS) == 0 ? 0 : strtoul(at, &at, 10);
    }
    if (port == 0 || port > UINT16_MAX || at[strspn(at, "/")] != 0) {
        return false;
    }
    snprintf(ret->port, sizeof(ret->port), "%hu", (unsigned short)port);
    snprintf(ret->url, sizeof(ret->url), is_ipv6 ? "%s://[%s]:%s" : "%s://%s:%s",
             ret->is_plain ? "http" : "https", ret->host, ret->port);
    return true;
}
