/* SPDX-License-Identifier: Apache-2.0
 *
 * Accepts only one spelling of each origin. The console port compares origins byte by byte with a
 * browser's headers, so any other would never match. It also copies them into a
 * Content-Security-Policy, where a semicolon or an asterisk would change the rules. That header has
 * no syntax for an IPv6 address.
 */
#include "storage/policy/web_origin.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "proto/member.h"
#include "storage/policy/issuers.h"

#define SCHEME "https://"
#define DIGITS "0123456789"

static bool is_host(const char *text, size_t size)
{
    char host[SR_HOST_BYTES_MAX + 1] = "";
    if (size >= sizeof(host)) {
        return false;
    }
    memcpy(host, text, size);
    const char *dot = strrchr(host, '.');
    const char *last_label = dot != NULL ? dot + 1 : host;
    if (last_label[0] >= 'a' && last_label[0] <= 'z') {
        return host[0] != '.' && strstr(host, "..") == NULL;
    }
    struct in_addr address; /* a browser would rewrite 127.1 or 0x7f000001 */
    return inet_pton(AF_INET, host, &address) == 1;
}

static bool is_explicit_port(const char *text)
{
    unsigned long port = strtoul(text, NULL, 10);
    return text[0] >= '1' && text[0] <= '9' && port <= UINT16_MAX && port != 443;
}

size_t sr_web_origin_size(const char *url)
{
    if (strncmp(url, SCHEME, strlen(SCHEME)) != 0) {
        return 0;
    }
    const char *host = url + strlen(SCHEME);
    size_t host_size = strspn(host, "abcdefghijklmnopqrstuvwxyz.-" DIGITS);
    const char *end = host + host_size;
    if (*end == ':' && is_explicit_port(end + 1)) {
        end += 1 + strspn(end + 1, DIGITS);
    }
    return is_host(host, host_size) && (*end == 0 || *end == '/') ? (size_t)(end - url) : 0;
}

const char *sr_web_origin_check(const char *text)
{
    size_t size = sr_web_origin_size(text);
    return size > 0 && text[size] == 0
               ? NULL
               : "must be https://host or https://host:port, with a lowercase DNS name or an IPv4 "
                 "address, and without :443 or a final slash";
}

const char *sr_web_url_check(const char *text)
{
    return sr_web_origin_size(text) > 0 && sr_issuer_check_url(text) == NULL &&
                   strpbrk(text, "#\\") == NULL
               ? NULL
               : "must be an https:// URL with a lowercase DNS name or an IPv4 address, and "
                 "without :443 or a fragment";
}
