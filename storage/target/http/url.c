/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes everything but the unreserved characters of RFC 3986, section 2.3. Signatures cover the
 * encoded form, so it must be the one that the server computes.
 */
#include "storage/target/http/url.h"

static bool is_unreserved(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '.' || c == '_' || c == '~';
}

void sr_url_encode(struct sr_buf *out, const char *text, bool keep_slash)
{
    static const char digits[] = "0123456789ABCDEF";
    for (; *text != 0; text++) {
        unsigned char c = (unsigned char)*text;
        if (is_unreserved(*text) || (c == '/' && keep_slash)) {
            sr_buf_append_u8(out, c);
        } else {
            sr_buf_append_u8(out, '%');
            sr_buf_append_u8(out, (uint8_t)digits[c >> 4]);
            sr_buf_append_u8(out, (uint8_t)digits[c & 15]);
        }
    }
}

void sr_query_add(struct sr_buf *query, const char *name, const char *value)
{
    if (query->size > 0) {
        sr_buf_append_u8(query, '&');
    }
    sr_buf_append(query, name, strlen(name));
    sr_buf_append_u8(query, '=');
    sr_url_encode(query, value, false);
}

const char *sr_query_text(struct sr_buf *query)
{
    sr_buf_reserve(query, 1);
    query->data[query->size] = 0;
    return (const char *)query->data;
}
