/* SPDX-License-Identifier: Apache-2.0
 *
 * Restricts the general JSON and base64 code to the forms that tokens and keys may have.
 */
#include "storage/oidc/encoding.h"

#include "base/base64.h"
#include "base/cleanup.h"

json_t *sr_oidc_parse_object(struct sr_bytes text)
{
    if (text.size == 0 || memchr(text.data, 0, text.size) != NULL) {
        return NULL;
    }
    /* Times may have fractions, and other claims may exceed 64 bits, so all numbers are reals. */
    json_t *root = json_loadb((const char *)text.data, text.size,
                              JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL, NULL);
    if (!json_is_object(root)) {
        json_decref(root);
        return NULL;
    }
    return root;
}

const char *sr_oidc_text(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

void sr_base64url_encode(struct sr_bytes bytes, struct sr_buf *out)
{
    size_t start = out->size;
    sr_base64_encode(bytes, out);
    for (size_t i = start; i < out->size; i++) {
        if (out->data[i] == '+') {
            out->data[i] = '-';
        } else if (out->data[i] == '/') {
            out->data[i] = '_';
        } else if (out->data[i] == '=') {
            out->size = i;
        }
    }
}

bool sr_base64url_decode(struct sr_bytes text, struct sr_buf *out)
{
    size_t start = out->size;
    if (text.size == 0 || !sr_base64_decode(text, out)) {
        return text.size == 0;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf canonical = {0};
    sr_base64url_encode((struct sr_bytes){out->data + start, out->size - start}, &canonical);
    return sr_bytes_equal(sr_buf_bytes(&canonical), text);
}

const char *sr_oidc_excerpt(const char *text, char out[SR_OIDC_EXCERPT_CHARS])
{
    text = text != NULL ? text : "none";
    size_t size = strnlen(text, SR_OIDC_EXCERPT_CHARS - 1);
    for (size_t i = 0; i < size; i++) {
        out[i] = (char)(text[i] >= ' ' && text[i] <= '~' && text[i] != '"' ? text[i] : '?');
    }
    out[size] = 0;
    return out;
}
