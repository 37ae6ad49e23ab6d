/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints and parses text.
 */
#include "cli/util/text.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/base64.h"
#include "base/json/object.h"
#include "base/text/escape.h"

struct strongroom_bytes text_of(const struct sr_buf *buf)
{
    return (struct strongroom_bytes){(const char *)buf->data, buf->size};
}

size_t text_escape(struct strongroom_bytes bytes, bool keeps_lines, struct sr_buf *out)
{
    return sr_escape((struct sr_bytes){(const uint8_t *)bytes.data, bytes.size}, keeps_lines, out);
}

void text_print(struct strongroom_bytes bytes, bool keeps_lines)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    text_escape(bytes, keeps_lines, &text);
    sr_buf_append_u8(&text, 0);
    fputs((const char *)text.data, stdout);
}

bool text_to_number(const char *text, int64_t min, int64_t max, int64_t *ret)
{
    char *end = NULL;
    errno = 0;
    *ret = strtoll(text, &end, 10);
    return errno == 0 && end != text && *end == 0 && *ret >= min && *ret <= max;
}

bool text_to_seconds(const char *text, int64_t min, int64_t max, int64_t *ret)
{
    static const char units[] = "smhd";
    static const int64_t seconds[] = {1, 60, 3600, 86400};
    char digits[24];
    size_t size = strlen(text);
    const char *unit = size > 0 ? strchr(units, text[size - 1]) : NULL;
    int64_t factor = unit != NULL ? seconds[unit - units] : 1;
    if (size >= sizeof(digits)) {
        return false;
    }
    snprintf(digits, sizeof(digits), "%.*s", (int)size - (unit != NULL), text);
    if (!text_to_number(digits, (min + factor - 1) / factor, max / factor, ret)) {
        return false;
    }
    *ret *= factor;
    return true;
}

size_t text_distance(const char *a, const char *b)
{
    size_t row[64];
    size_t size = strlen(b);
    if (size >= sizeof(row) / sizeof(row[0])) {
        return SIZE_MAX;
    }
    for (size_t j = 0; j <= size; j++) {
        row[j] = j;
    }
    for (; *a != 0; a++) {
        size_t diagonal = row[0]++;
        for (size_t j = 1; j <= size; j++) {
            size_t replaced = diagonal + (*a != b[j - 1]);
            size_t shifted = 1 + (row[j] < row[j - 1] ? row[j] : row[j - 1]);
            diagonal = row[j];
            row[j] = replaced < shifted ? replaced : shifted;
        }
    }
    return row[size];
}

bool text_to_id(const char *text, int64_t *ret)
{
    size_t digits = strspn(text, "0123456789abcdefABCDEF");
    *ret = (int64_t)strtoull(text, NULL, 16);
    return digits >= 1 && digits <= 16 && text[digits] == 0;
}

json_t *text_to_json(json_t *object, const char *name, struct strongroom_bytes bytes)
{
    return sr_json_set_bytes(object, name,
                             (struct sr_bytes){(const uint8_t *)bytes.data, bytes.size});
}

int text_from_json(const json_t *object, const char *name, struct sr_buf *out, struct sr_err *err)
{
    char other[32];
    snprintf(other, sizeof(other), "%s_base64", name);
    const json_t *plain = json_object_get(object, name);
    const json_t *coded = json_object_get(object, other);
    sr_buf_clear(out);
    if (json_is_string(plain) && coded == NULL) {
        sr_buf_append(out, json_string_value(plain), json_string_length(plain));
        return SR_OK;
    }
    if (!json_is_string(coded) || plain != NULL) {
        return sr_err_set(err, SR_INVALID,
                          "exactly one of \"%s\" and \"%s\" is required, as a string", name, other);
    }
    return sr_base64_decode(sr_json_utf8(coded), out)
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "\"%s\" is not base64", other);
}

json_t *text_json_lease(uint64_t lease)
{
    return json_sprintf("%" PRIx64, lease);
}

const char *text_size(uint64_t bytes, char out[TEXT_SIZE_CHARS])
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    double size = (double)bytes;
    size_t unit = 0;
    for (; size >= 1024; unit++) {
        size /= 1024;
    }
    snprintf(out, TEXT_SIZE_CHARS, "%.*f %s", unit > 0, size, units[unit]);
    return out;
}

bool text_is_one_of(const char *choices, const char *word)
{
    for (size_t size = 0; *choices != 0; choices += size + (choices[size] == '|')) {
        size = strcspn(choices, "|");
        if (size == strlen(word) && memcmp(choices, word, size) == 0) {
            return true;
        }
    }
    return false;
}
