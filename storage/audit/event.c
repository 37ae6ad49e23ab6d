/* SPDX-License-Identifier: Apache-2.0
 *
 * Decodes an entry by reading its detail once. Two tables define what each operation and each field
 * means. A search decodes every entry that it passes, so only one with a text allocates memory.
 *
 * The log has entries of every earlier release, and an export can have those of a later one. So an
 * unknown operation is SR_AUDIT_EVENT_OTHER, an unknown field is skipped, and decoding never fails.
 */
#include "storage/audit/event.h"

#include <stdlib.h>
#include <string.h>

#include "storage/audit/detail.h"
#include "storage/audit/key_list.h"
#include "storage/audit/query.h"

static const struct {
    const char *operation;
    enum sr_audit_event_type type;
} types[] = {
    {"restore", SR_AUDIT_EVENT_TAKEOVER},
    {"cluster.promotion", SR_AUDIT_EVENT_TAKEOVER},
    {"restore.delete", SR_AUDIT_EVENT_OMITTED_RECORDS},
    {"audit.replace", SR_AUDIT_EVENT_AUDIT_POLICY},
    {"audit.left_out", SR_AUDIT_EVENT_DROPPED_DENIALS},
    {"erasure.erase", SR_AUDIT_EVENT_ERASURE_IMMEDIATE}, /* or a request: see the decoder */
    {"erasure.approve", SR_AUDIT_EVENT_ERASURE_APPROVAL},
    {"erasure.cancel", SR_AUDIT_EVENT_ERASURE_CANCELLATION},
    {"erasure.expire", SR_AUDIT_EVENT_ERASURE_EXPIRY},
    {"erasure.confirm", SR_AUDIT_EVENT_ERASURE_CONFIRMATION},
    {"erasure.destroy", SR_AUDIT_EVENT_ERASURE_DESTRUCTION},
    {"erasure.member", SR_AUDIT_EVENT_MEMBER_REPORT},
    {"erasure.target", SR_AUDIT_EVENT_TARGET_REPORT},
    {"erasure.wiped", SR_AUDIT_EVENT_WIPE},
    {"erasure.complete", SR_AUDIT_EVENT_ERASURE_COMPLETION},
    {"policy.hold", SR_AUDIT_EVENT_HOLD},
    {"policy.open_emergency", SR_AUDIT_EVENT_EMERGENCY_OPENING},
    {"policy.close_emergency", SR_AUDIT_EVENT_EMERGENCY_END},
    {"policy.expire_emergency", SR_AUDIT_EVENT_EMERGENCY_END},
    {"policy.apply", SR_AUDIT_EVENT_POLICY},
    {"pending.confirm", SR_AUDIT_EVENT_ACTION_CONFIRMATION},
    {"pending.expire", SR_AUDIT_EVENT_ACTION_BY_TIME},
    {"pending.finish", SR_AUDIT_EVENT_ACTION_FINISH},
    {"pending.cancel", SR_AUDIT_EVENT_ACTION_DROP},
    {"pending.timeout", SR_AUDIT_EVENT_ACTION_DROP},
};

enum kind {
    KIND_MARK, /* the value is not kept */
    KIND_TEXT,
    KIND_DECIMAL,
    KIND_MEMBER_ID,
    KIND_CLUSTER_ID,
};

#define MARK(name, mark)                                                                           \
    {                                                                                              \
        name, sizeof(name) - 1, 0, KIND_MARK, SR_AUDIT_MARK_##mark                                 \
    }
#define FIELD(name, kind, member, mark)                                                            \
    {                                                                                              \
        name, sizeof(name) - 1, offsetof(struct sr_audit_event, member), KIND_##kind,              \
            SR_AUDIT_MARK_##mark                                                                   \
    }

static const struct field {
    const char *name;
    size_t length;
    size_t offset; /* in struct sr_audit_event */
    enum kind kind;
    enum sr_audit_mark mark;
} fields[] = {
    MARK("awaits", AWAITS),
    MARK("confirmed_by", CONFIRMED_BY),
    MARK("continued", CONTINUED),
    MARK("deferred", DEFERRED),
    MARK("grace_period_ms", GRACE_PERIOD),
    MARK("own_date", OWN_DATE),
    MARK("reinstated", REINSTATED),
    MARK("release_hold", RELEASE_HOLD),
    MARK("retained_until", RETAINED_UNTIL),
    MARK("retention_unknown", RETENTION_UNKNOWN),
    MARK("shortened", SHORTENED),
    MARK("unconfirmed", UNCONFIRMED),
    MARK("widens", WIDENS),
    FIELD("requester", TEXT, requester, NONE),
    FIELD("approver", TEXT, approver, APPROVER),
    FIELD("reason", TEXT, reason, NONE),
    FIELD("action", TEXT, action, ACTION),
    FIELD("outage", TEXT, outage, NONE),
    FIELD("records", DECIMAL, records, RECORDS),
    FIELD("erasure", DECIMAL, step_number, NONE),
    FIELD("number", DECIMAL, completion.number, NONE),
    FIELD("revision", DECIMAL, completion.revision, NONE),
    FIELD("time_ms", DECIMAL, completion.time_ms, NONE),
    FIELD("key_epoch", DECIMAL, completion.key_epoch, NONE),
    FIELD("id", MEMBER_ID, holder.id, NONE),
    FIELD("name", TEXT, holder.name, NONE),
    FIELD("destroyed", DECIMAL, holder.destroyed, NONE),
    FIELD("confirmed", DECIMAL, holder.confirmed, NONE),
    FIELD("enabled", DECIMAL, is_enabled, NONE),
    FIELD("was_enabled", DECIMAL, was_enabled, NONE),
    FIELD("was_authenticated", DECIMAL, was_authenticated, WAS_AUTHENTICATED),
    FIELD("had_patterns", DECIMAL, had_patterns, NONE),
    FIELD("max_staleness_ms", DECIMAL, max_staleness_ms, NONE),
    FIELD("more_keys", DECIMAL, more_keys, NONE),
    FIELD("first_ms", DECIMAL, first_ms, NONE),
    FIELD("unidentified", DECIMAL, unidentified, NONE),
    /* A restore writes the first two. A promotion has the fields of its command. */
    FIELD("from_cluster", CLUSTER_ID, from_cluster_id, NONE),
    FIELD("cluster", CLUSTER_ID, cluster_id, NONE),
    FIELD("from_cluster_id", CLUSTER_ID, from_cluster_id, NONE),
    FIELD("cluster_id", CLUSTER_ID, cluster_id, NONE),
};
#define FIELD_COUNT (sizeof(fields) / sizeof(fields[0]))
_Static_assert(FIELD_COUNT <= 64, "the fields that were seen are a mask");

static bool is(struct sr_bytes bytes, const char *text)
{
    return sr_bytes_equal(bytes, sr_bytes_of(text));
}

static enum sr_audit_event_type type_of(struct sr_bytes operation)
{
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        if (is(operation, types[i].operation)) {
            return types[i].type;
        }
    }
    return SR_AUDIT_EVENT_OTHER;
}

/* Returns the position in the table, or FIELD_COUNT. */
static size_t find_field(struct sr_bytes name)
{
    size_t i = 0;
    while (i < FIELD_COUNT &&
           (fields[i].length != name.size || memcmp(fields[i].name, name.data, name.size) != 0)) {
        i++;
    }
    return i;
}

static uint64_t parse_number(struct sr_bytes digits, int base)
{
    /* The digits have no terminating zero. Too many of them give 0, like an absent field. */
    char text[24] = {0};
    if (digits.size > 0 && digits.size < sizeof(text)) {
        memcpy(text, digits.data, digits.size);
    }
    return strtoull(text, NULL, base);
}

static struct sr_bytes keep_text(struct sr_audit_event *event, struct sr_bytes quoted)
{
    size_t start = event->texts.size;
    /* Earlier texts point into the buffer, so it must never grow. All of them together are shorter
     * than the detail. */
    if (start == 0) {
        sr_buf_reserve(&event->texts, event->entry->fields[SR_AUDIT_DETAIL].size);
    }
    sr_audit_detail_unquote(quoted, &event->texts);
    size_t size = event->texts.size - start;
    return size > 0 ? (struct sr_bytes){event->texts.data + start, size} : sr_bytes_of("");
}

static void set_field(struct sr_audit_event *event, const struct field *field,
                      struct sr_bytes quoted)
{
    void *member = (char *)event + field->offset;
    event->marks |= 1U << field->mark;
    if (field->kind == KIND_TEXT) {
        *(struct sr_bytes *)member = keep_text(event, quoted);
    } else if (field->kind != KIND_MARK) {
        *(uint64_t *)member = parse_number(quoted, field->kind == KIND_DECIMAL ? 10 : 16);
    }
}

static struct sr_reader keys_of(const struct sr_audit_entry *entry)
{
    return sr_reader_of(entry->fields[SR_AUDIT_KEYS].data, entry->fields[SR_AUDIT_KEYS].size);
}

void sr_audit_event_decode(const struct sr_audit_entry *entry, struct sr_audit_event *ret)
{
    struct sr_reader keys = keys_of(entry);
    struct sr_audit_key key;
    *ret = (struct sr_audit_event){.entry = entry,
                                   .type = type_of(entry->fields[SR_AUDIT_OPERATION]),
                                   .is_denial = sr_audit_entry_is_denial(entry),
                                   .is_applied = is(entry->fields[SR_AUDIT_OUTCOME], "ok"),
                                   .subject = sr_audit_keys_next(&keys, &key) ? key.begin
                                                                              : sr_bytes_of("")};
    struct sr_bytes rest = entry->fields[SR_AUDIT_DETAIL];
    struct sr_bytes name;
    struct sr_bytes quoted;
    uint64_t seen = 0;
    while (sr_audit_detail_split(&rest, &name, &quoted)) {
        size_t i = find_field(name);
        /* The first value counts, because later ones belong to nested messages. But the command of
         * a promotion lists the earlier promotions first. */
        if (i < FIELD_COUNT && ((seen >> i & 1) == 0 || fields[i].kind == KIND_CLUSTER_ID)) {
            seen |= (uint64_t)1 << i;
            set_field(ret, &fields[i], quoted);
        }
    }
    /* Both have the same operation. Only these fields show that the request has destroyed
     * nothing. */
    if (ret->type == SR_AUDIT_EVENT_ERASURE_IMMEDIATE &&
        (sr_audit_event_has(ret, SR_AUDIT_MARK_GRACE_PERIOD) ||
         sr_audit_event_has(ret, SR_AUDIT_MARK_DEFERRED))) {
        ret->type = SR_AUDIT_EVENT_ERASURE_REQUEST;
    }
}

void sr_audit_event_close(struct sr_audit_event *event)
{
    sr_buf_wipe(&event->texts);
}

bool sr_audit_event_has(const struct sr_audit_event *event, enum sr_audit_mark mark)
{
    return mark != SR_AUDIT_MARK_NONE && (event->marks >> mark & 1) != 0;
}

const char *sr_audit_mark_name(enum sr_audit_mark mark)
{
    for (size_t i = 0; mark != SR_AUDIT_MARK_NONE && i < FIELD_COUNT; i++) {
        if (fields[i].mark == mark) {
            return fields[i].name;
        }
    }
    return "";
}

bool sr_audit_operation_is_takeover(struct sr_bytes operation)
{
    /* The indexer calls this for every operation, on the apply thread. */
    return is(operation, types[0].operation) || is(operation, types[1].operation);
}

bool sr_audit_event_is_takeover(const struct sr_audit_event *event)
{
    return event->type == SR_AUDIT_EVENT_TAKEOVER && !event->is_denial;
}

static bool deletes_keys(const struct sr_audit_entry *entry)
{
    struct sr_reader keys = keys_of(entry);
    struct sr_audit_key key;
    while (sr_audit_keys_next(&keys, &key)) {
        if (key.use == SR_AUDIT_DELETE) {
            return true;
        }
    }
    return false;
}

bool sr_audit_event_removes_records(const struct sr_audit_event *event)
{
    /* A large erasure or purge has an entry for each step, and must be counted only once. */
    if (sr_audit_event_has(event, SR_AUDIT_MARK_CONTINUED)) {
        return false;
    }
    switch (event->type) {
    case SR_AUDIT_EVENT_ERASURE_IMMEDIATE:
    case SR_AUDIT_EVENT_ERASURE_CONFIRMATION:
    case SR_AUDIT_EVENT_ERASURE_DESTRUCTION:
        return true;
    case SR_AUDIT_EVENT_OMITTED_RECORDS: /* the erasure has its own entry, in some cluster's log */
        return false;
    default:
        return !sr_audit_operations_match("erasure", event->entry->fields[SR_AUDIT_OPERATION]) &&
               deletes_keys(event->entry);
    }
}

bool sr_audit_event_sets_policy(const struct sr_audit_event *event)
{
    return !event->is_denial && (event->type == SR_AUDIT_EVENT_POLICY ||
                                 event->type == SR_AUDIT_EVENT_ACTION_CONFIRMATION ||
                                 event->type == SR_AUDIT_EVENT_ACTION_BY_TIME);
}

/* ---- Repeated fields ---- */

struct sr_audit_values sr_audit_values_of(const struct sr_audit_event *event)
{
    return (struct sr_audit_values){.rest = event->entry->fields[SR_AUDIT_DETAIL]};
}

void sr_audit_values_close(struct sr_audit_values *values)
{
    sr_buf_wipe(&values->value);
}

/* A long detail ends within a value. The start of a prefix must not pass for the whole. */
static bool is_truncated(struct sr_bytes quoted)
{
    bool is_open = false;
    for (size_t i = 0; i < quoted.size; i++) {
        is_open ^= quoted.data[i] == '"';
    }
    return is_open || quoted.size == 0;
}

static bool next_value(struct sr_audit_values *values, const char *wanted, struct sr_bytes *ret)
{
    struct sr_bytes name;
    struct sr_bytes quoted;
    while (sr_audit_detail_split(&values->rest, &name, &quoted)) {
        if (is(name, wanted) && !is_truncated(quoted)) {
            sr_buf_clear(&values->value);
            sr_audit_detail_unquote(quoted, &values->value);
            *ret = sr_buf_bytes(&values->value);
            return true;
        }
    }
    return false;
}

bool sr_audit_next_previous_prefix(struct sr_audit_values *values, struct sr_bytes *ret)
{
    return next_value(values, "was_read_prefix", ret);
}

bool sr_audit_next_administrator(struct sr_audit_values *values, struct sr_bytes *ret)
{
    return next_value(values, "administrator", ret);
}

static bool starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

bool sr_audit_next_difference(struct sr_audit_values *values, struct sr_audit_difference *ret)
{
    struct sr_bytes name;
    while (sr_audit_detail_next(&values->rest, &name, &values->value)) {
        if (is(name, "weakens") || is(name, "changes")) {
            sr_buf_append_u8(&values->value, 0);
            const char *text = (const char *)values->value.data;
            const char *sides = text + strcspn(text, ":");
            *ret = (struct sr_audit_difference){.text = text,
                                                .weakens = is(name, "weakens"),
                                                .is_addition = starts_with(sides, ": none -> "),
                                                .was_zero = starts_with(sides, ": 0 "),
                                                .is_zero = strstr(sides, "-> 0") != NULL};
            return true;
        }
    }
    return false;
}

bool sr_audit_difference_is_in(const struct sr_audit_difference *difference, const char *path)
{
    return starts_with(difference->text, path);
}
