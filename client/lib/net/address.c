/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses endpoint addresses. They have no user, path, or query, so this is not a full URL parser.
 */
#include "client/lib/net/address.h"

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
    char copy[CALL_URL_BYTES] = {0};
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
