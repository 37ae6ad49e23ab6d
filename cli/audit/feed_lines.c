/* SPDX-License-Identifier: Apache-2.0
 *
 * Splits the JSON of an audit entry into lines that a forwarder does not cut. An entry can exceed
 * 100 KB, whereas rsyslog cuts at about 8 KB. A SIEM cannot parse what is left of such a line.
 *
 * 1. An entry that fits is one line.
 * 2. Otherwise its longest fields are shortened until they take at most half of a line.
 * 3. Its keys are distributed over several lines, the parts. Each part repeats the fields, so that
 *    a rule of the SIEM can match it alone. A key that does not fit into a part is shortened.
 *
 * Only the last part has the position. A consumer that stops between two parts therefore receives
 * the whole entry again. Whatever is shortened has the mark `truncated`.
 */
#include "cli/audit/feed_lines.h"

#include "base/check.h"
#include "base/json/object.h"
#include "cli/util/output.h"
#include "storage/audit/entry_json.h"
#include "storage/audit/event.h"

/* Returns the size of @value in the output. On a terminal, all but ASCII is escaped. */
static size_t size_of(const json_t *value)
{
    return json_dumpb(value, NULL, 0,
                      JSON_COMPACT | (output_is_terminal() ? JSON_ENSURE_ASCII : 0));
}

/* Removes a quarter of @bytes, and at least one. It splits no character of UTF-8, because the rest
 * would then be printed in base64. */
static void shorten(struct sr_bytes *bytes)
{
    bytes->size = bytes->size * 3 / 4;
    while (bytes->size > 0 && (bytes->data[bytes->size] & 0xc0) == 0x80) {
        bytes->size--;
    }
}

/* Returns a new object for @entry as a single line. */
static json_t *line_of(const struct sr_audit_entry *entry, const char *position)
{
    SR_AUTO(sr_audit_event_close) struct sr_audit_event takeover;
    sr_audit_event_decode(entry, &takeover);
    json_t *line = sr_audit_entry_json(entry);
    sr_json_set_text(line, "position", position);
    if (sr_audit_event_is_takeover(&takeover)) {
        json_t *event = json_object();
        sr_json_set_id(event, "cluster", takeover.cluster_id);
        sr_json_set_number(event, "last_inherited_entry", entry->number - 1);
        json_object_set_new(line, "takeover", event);
    }
    return line;
}

static struct sr_bytes *longest_field(struct sr_audit_entry *entry)
{
    struct sr_bytes *longest = &entry->fields[0];
    for (unsigned i = 1; i < SR_AUDIT_KEYS; i++) {
        longest = entry->fields[i].size > longest->size ? &entry->fields[i] : longest;
    }
    return longest;
}

/* Returns a new object with what all parts of @entry repeat, in at most @bytes_max. Its `part` and
 * `parts` have their widest values. */
static json_t *common_fields(struct sr_audit_entry entry, const char *position, size_t bytes_max)
{
    entry.fields[SR_AUDIT_KEYS].size = 0;
    json_t *fields = line_of(&entry, position);
    sr_json_set_number(fields, "part", SR_AUDIT_KEYS_BYTES_MAX);
    sr_json_set_number(fields, "parts", SR_AUDIT_KEYS_BYTES_MAX);
    while (size_of(fields) > bytes_max) {
        char hex[2 * SR_SERIAL_BYTES_MAX + 1];
        struct sr_bytes *field = longest_field(&entry);
        unsigned index = (unsigned)(field - entry.fields);
        sr_check(field->size > 0); /* see AUDIT_LINE_BYTES_MIN */
        shorten(field);
        /* Without the bytes that were removed, a field in base64 can become text. */
        char base64_name[32];
        (void)snprintf(base64_name, sizeof(base64_name), "%s_base64", sr_audit_field_names[index]);
        (void)json_object_del(fields, base64_name);
        (void)json_object_del(fields, sr_audit_field_names[index]);
        sr_json_set_bytes(fields, sr_audit_field_names[index],
                          sr_audit_field_text(&entry, index, hex));
        sr_json_set_bool(fields, "truncated", true);
    }
    return fields;
}

/* Returns a new object for @key, in at most @bytes_max. */
static json_t *bounded_key(struct sr_audit_key key, size_t bytes_max)
{
    json_t *object = sr_audit_key_json(&key);
    while (size_of(object) > bytes_max) {
        shorten(key.end.size > key.begin.size ? &key.end : &key.begin);
        json_decref(object);
        object = sr_audit_key_json(&key);
        sr_json_set_bool(object, "truncated", true);
    }
    return object;
}

/* Returns a new array with an array of keys for each part. Those of a part take at most @bytes_max,
 * with a comma for each. */
static json_t *distribute_keys(struct sr_bytes encoded, size_t bytes_max)
{
    struct sr_reader reader = sr_reader_of(encoded.data, encoded.size);
    struct sr_audit_key key;
    json_t *parts = json_pack("[[]]");
    size_t used = 0;
    while (sr_audit_keys_next(&reader, &key)) {
        json_t *object = bounded_key(key, bytes_max - 1);
        size_t size = size_of(object) + 1;
        if (used + size > bytes_max) {
            json_array_append_new(parts, json_array());
            used = 0;
        }
        json_array_append_new(json_array_get(parts, json_array_size(parts) - 1), object);
        used += size;
    }
    return parts;
}

static void print_parts(const struct sr_audit_entry *entry, const char *position, size_t bytes_max)
{
    json_t *fields = common_fields(*entry, position, bytes_max / 2);
    json_t *parts = distribute_keys(entry->fields[SR_AUDIT_KEYS], bytes_max - size_of(fields));
    size_t count = json_array_size(parts);
    for (size_t i = 0; i < count; i++) {
        json_t *line = json_copy(fields);
        json_object_set(line, "keys", json_array_get(parts, i));
        sr_json_set_number(line, "part", i + 1);
        sr_json_set_number(line, "parts", count);
        if (i + 1 < count) {
            (void)json_object_del(line, "position");
        }
        output_object(line);
    }
    json_decref(parts);
    json_decref(fields);
}

void audit_feed_print(const struct sr_audit_entry *entry, const char *position,
                      size_t line_bytes_max)
{
    sr_check(line_bytes_max == 0 || line_bytes_max >= AUDIT_LINE_BYTES_MIN);
    json_t *line = line_of(entry, position);
    if (line_bytes_max == 0 || size_of(line) < line_bytes_max) {
        output_object(line);
        return;
    }
    json_decref(line);
    print_parts(entry, position, line_bytes_max - 1); /* without the newline */
}
