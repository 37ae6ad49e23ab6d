/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts entries of the audit log to JSON. Their bytes come from clients, and need not be text.
 *
 * There are two forms. An auditor gets the entire entry. The export of a subject is given to that
 * person, but one call can concern many people. So sr_audit_access_json keeps only the keys that
 * touch the subject, and removes the bounds and the details that could name someone else.
 */
#include "storage/audit/entry_json.h"

#include <stdio.h>
#include <string.h>

#include "base/json/object.h"
#include "base/rfc3339.h"
#include "storage/audit/detail.h"
#include "storage/audit/scope.h"

const char *const sr_audit_field_names[SR_AUDIT_KEYS] = {
    "operation", "user",   "certificate",  "serial",  "address",
    "outcome",   "detail", "on_behalf_of", "purpose", "correlation_id"};

/* Serial numbers are formatted like the output of `openssl x509 -serial`. */
struct sr_bytes sr_audit_field_text(const struct sr_audit_entry *entry, unsigned field,
                                    char hex[2 * SR_SERIAL_BYTES_MAX + 1])
{
    struct sr_bytes bytes = entry->fields[field];
    hex[0] = 0;
    for (size_t i = 0; field == SR_AUDIT_SERIAL && i < bytes.size && i < SR_SERIAL_BYTES_MAX; i++) {
        (void)snprintf(hex + 2 * i, 3, "%02X", bytes.data[i]);
    }
    return field == SR_AUDIT_SERIAL ? sr_bytes_of(hex) : bytes;
}

const char *sr_audit_use_name(enum sr_audit_use use)
{
    return use == SR_AUDIT_READ      ? "read"
           : use == SR_AUDIT_COMPARE ? "compare"
           : use == SR_AUDIT_PUT     ? "put"
           : use == SR_AUDIT_DELETE  ? "delete"
                                     : "about";
}

/* Returns a new object with the fields of @entry, which takes over the array @keys. */
static json_t *entry_json(const struct sr_audit_entry *entry, json_t *keys)
{
    char time[SR_RFC3339_CHARS];
    char hex[2 * SR_SERIAL_BYTES_MAX + 1];
    json_t *object =
        json_pack("{sI ss sI}", "entry", (json_int_t)entry->number, "time",
                  sr_rfc3339_text(entry->time_ms, time), "revision", (json_int_t)entry->revision);
    for (unsigned i = 0; i < SR_AUDIT_KEYS; i++) {
        sr_json_set_bytes(object, sr_audit_field_names[i], sr_audit_field_text(entry, i, hex));
    }
    sr_json_set_bool(object, "end_user_verified",
                     entry->fields[SR_AUDIT_END_USER_VERIFIED].size > 0);
    json_object_set_new(object, "keys", keys);
    return object;
}

static json_t *key_json(enum sr_audit_use use, struct sr_bytes key)
{
    return sr_json_set_bytes(json_pack("{ss}", "use", sr_audit_use_name(use)), "key", key);
}

json_t *sr_audit_key_json(const struct sr_audit_key *key)
{
    json_t *object = key_json(key->use, key->begin);
    return key->end.size > 0 ? sr_json_set_bytes(object, "range_end", key->end) : object;
}

json_t *sr_audit_entry_json(const struct sr_audit_entry *entry)
{
    struct sr_bytes encoded = entry->fields[SR_AUDIT_KEYS];
    struct sr_reader reader = sr_reader_of(encoded.data, encoded.size);
    struct sr_audit_key key;
    json_t *keys = json_array();
    while (sr_audit_keys_next(&reader, &key)) {
        json_array_append_new(keys, sr_audit_key_json(&key));
    }
    return entry_json(entry, keys);
}

/* Appends @detail without the requested ranges and patterns, which can name other people. */
static void append_own_details(struct sr_bytes detail, struct sr_buf *out)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    struct sr_bytes name;
    while (sr_audit_detail_next(&detail, &name, &value)) {
        if (!sr_bytes_equal(name, sr_bytes_of(SR_AUDIT_REQUESTED)) &&
            !sr_bytes_equal(name, sr_bytes_of("pattern"))) {
            sr_buf_append(out, name.data, (size_t)(detail.data - name.data));
        }
    }
    out->size -= out->size > 0 && out->data[out->size - 1] == ' ';
}

/* Returns the line of @entry, which takes over @keys. The call of a merely @is_possible access may
 * have been about another person, and so may its purpose. */
static json_t *access_line(struct sr_audit_entry entry, json_t *keys, bool is_possible)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf detail = {0};
    append_own_details(entry.fields[SR_AUDIT_DETAIL], &detail);
    entry.fields[SR_AUDIT_DETAIL] = sr_buf_bytes(&detail);
    /* The application chooses these texts, and they can name the person whom it was looking for. */
    if (is_possible) {
        entry.fields[SR_AUDIT_PURPOSE] = entry.fields[SR_AUDIT_CORRELATION_ID] = sr_bytes_of("");
    }
    json_t *line = json_pack("{ss}", "type", "access");
    json_object_update_new(line, entry_json(&entry, keys));
    sr_json_set_bool(line, "possible", is_possible);
    return line;
}

/* Whether the request of @entry had a range across subjects that is not among its keys. */
static bool has_omitted_range(const struct sr_audit_entry *entry)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    struct sr_bytes detail = entry->fields[SR_AUDIT_DETAIL];
    struct sr_bytes name;
    while (sr_audit_detail_next(&detail, &name, &value)) {
        if (sr_bytes_equal(name, sr_bytes_of(SR_AUDIT_REQUESTED)) ||
            sr_bytes_equal(name, sr_bytes_of(SR_AUDIT_SPANNING_READ))) {
            return true;
        }
    }
    return false;
}

json_t *sr_audit_access_json(const struct sr_audit_entry *entry, struct sr_bytes subject)
{
    struct sr_bytes encoded = entry->fields[SR_AUDIT_KEYS];
    struct sr_reader reader = sr_reader_of(encoded.data, encoded.size);
    struct sr_audit_key key;
    bool has_outer_range[UINT8_MAX + 1] = {0}; /* for each use */
    bool is_possible = true;
    bool has_other_keys = has_omitted_range(entry);
    json_t *keys = json_array();
    for (size_t at = 0; sr_audit_keys_next(&reader, &key); at = reader.offset) {
        bool is_inside = key.begin.size >= subject.size &&
                         memcmp(key.begin.data, subject.data, subject.size) == 0;
        bool is_match = sr_audit_keys_match(
            (struct sr_bytes){encoded.data + at, reader.offset - at}, subject, true);
        /* A hold or a grant on a wider prefix does apply to this subject. */
        bool is_own = key.use == SR_AUDIT_ABOUT || sr_audit_key_is_within(&key, subject);
        has_other_keys |= !is_match || !is_own;
        /* All ranges that start outside look the same. Repeating them could make the line thousands
         * of times larger than the entry. */
        if (!is_match || (!is_inside && has_outer_range[(uint8_t)key.use])) {
            continue;
        }
        has_outer_range[(uint8_t)key.use] |= !is_inside;
        is_possible &= !is_own;
        /* A start outside the subject can name another person, so the subject stands in for it. */
        json_t *one = key_json(key.use, is_inside ? key.begin : subject);
        if (key.end.size > 0) {
            sr_json_set_bool(one, "range", true);
        }
        /* An end outside the subject can name another person. */
        if (is_inside && key.end.size > subject.size &&
            memcmp(key.end.data, subject.data, subject.size) == 0) {
            sr_json_set_bytes(one, "range_end", key.end);
        }
        json_array_append_new(keys, one);
    }
    json_t *line = access_line(*entry, keys, is_possible);
    if (has_other_keys) { /* the purpose may then be about another person */
        sr_json_set_bool(line, "has_other_keys", true);
    }
    return line;
}
