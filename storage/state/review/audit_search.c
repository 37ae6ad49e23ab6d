/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the matching entries of the audit log, newest first, for Review.SearchAudit.
 *
 * The position is the number of the newest entry that has not been searched. All nodes have the
 * same numbers, although their index pages can differ, and new entries only get higher ones. So no
 * entry is lost or repeated between pages. The search ends at the oldest entry that has not
 * expired. Each page states how many moved entries it could not read.
 */
#include "base/check.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/audit/detail.h"
#include "storage/audit/entry_json.h"
#include "storage/state/review/audit_query.h"

#define ENTRIES_DEFAULT 100
#define ENTRIES_MAX     1000
#define KEYS_MAX        20 /* of each use */
/* With all_keys. The log has far less, but each wider range is returned with the whole subject. */
#define ENTRY_BYTES_MAX ((size_t)1024 * 1024)

/* ---- An entry ---- */

/* Protobuf merges concatenated messages, so the lists of an entry are packed item by item. */
static void append_details(struct sr_bytes rest, struct sr_buf *out)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    struct sr_bytes name;
    while (sr_audit_detail_next(&rest, &name, &value)) {
        SR_AUTO(sr_review_texts_close) struct sr_buf texts = {0};
        Strongroom__V1__AuditDetail detail = STRONGROOM__V1__AUDIT_DETAIL__INIT;
        detail.name = sr_review_text(&texts, name);
        detail.value = sr_review_text(&texts, sr_buf_bytes(&value));
        Strongroom__V1__AuditEntry part = STRONGROOM__V1__AUDIT_ENTRY__INIT;
        part.details = (Strongroom__V1__AuditDetail *[]){&detail};
        part.n_details = 1;
        sr_message_append(out, &part.base);
    }
}

static void append_key(const struct sr_audit_key *key, struct sr_bytes subject, struct sr_buf *out)
{
    Strongroom__V1__AuditKey item = STRONGROOM__V1__AUDIT_KEY__INIT;
    item.use = sr_unconst(sr_audit_use_name(key->use));
    /* The start of a wider range can name another person. */
    item.key = sr_binary_from(sr_bytes_compare(key->begin, subject) < 0 ? subject : key->begin);
    item.is_range = key->end.size > 0;
    item.exceeds_subject = !sr_audit_key_is_within(key, subject);
    Strongroom__V1__AuditEntry part = STRONGROOM__V1__AUDIT_ENTRY__INIT;
    part.keys = (Strongroom__V1__AuditKey *[]){&item};
    part.n_keys = 1;
    sr_message_append(out, &part.base);
}

/* Returns whether it has omitted keys that concern @subject, which may be empty. */
static bool append_keys(struct sr_bytes keys, struct sr_bytes subject, bool all_keys,
                        struct sr_buf *out)
{
    struct sr_reader reader = sr_reader_of(keys.data, keys.size);
    struct sr_audit_key key;
    uint32_t counts[UINT8_MAX + 1] = {0}; /* for each use */
    bool has_more = false;
    for (size_t at = 0; sr_audit_keys_next(&reader, &key); at = reader.offset) {
        struct sr_bytes one = {keys.data + at, reader.offset - at};
        if (subject.size > 0 && !sr_audit_keys_match(one, subject, true)) {
            continue;
        }
        if (all_keys ? out->size >= ENTRY_BYTES_MAX : counts[(uint8_t)key.use] == KEYS_MAX) {
            has_more = true;
        } else {
            counts[(uint8_t)key.use]++;
            append_key(&key, subject, out);
        }
    }
    return has_more;
}

static void append_entry(const struct sr_audit_entry *entry, struct sr_bytes subject, bool all_keys,
                         struct sr_buf *body)
{
    SR_AUTO(sr_review_texts_close) struct sr_buf texts = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    const struct sr_bytes *fields = entry->fields;
    Strongroom__V1__AuditEntry item = STRONGROOM__V1__AUDIT_ENTRY__INIT;
    item.number = entry->number;
    item.time_ms = entry->time_ms;
    item.operation = sr_review_text(&texts, fields[SR_AUDIT_OPERATION]);
    item.user = sr_review_text(&texts, fields[SR_AUDIT_USER]);
    item.certificate = sr_review_text(&texts, fields[SR_AUDIT_ACTOR]);
    item.address = sr_review_text(&texts, fields[SR_AUDIT_ADDRESS]);
    item.outcome = sr_review_text(&texts, fields[SR_AUDIT_OUTCOME]);
    item.is_denial = sr_audit_entry_is_denial(entry);
    item.on_behalf_of = sr_review_text(&texts, fields[SR_AUDIT_ON_BEHALF_OF]);
    item.end_user_verified = fields[SR_AUDIT_END_USER_VERIFIED].size > 0;
    item.purpose = sr_review_text(&texts, fields[SR_AUDIT_PURPOSE]);
    append_details(fields[SR_AUDIT_DETAIL], &packed);
    item.more_keys = append_keys(fields[SR_AUDIT_KEYS], subject, all_keys, &packed);
    sr_message_append(&packed, &item.base);

    SR_AUTO_PTR(sr_message_free)
    Strongroom__V1__AuditEntry *merged =
        strongroom__v1__audit_entry__unpack(NULL, packed.size, packed.data);
    sr_check(merged != NULL);
    Strongroom__V1__SearchAuditResponse part = STRONGROOM__V1__SEARCH_AUDIT_RESPONSE__INIT;
    part.entries = &merged;
    part.n_entries = 1;
    sr_message_append(body, &part.base);
}

/* ---- A batch ---- */

struct search {
    struct sr_review_page *page;
    struct sr_review_query query;
    uint64_t limit;
    bool all_keys;
    uint64_t until; /* the position */
    struct sr_audit_step step;
    struct sr_buf matches; /* entries that borrow from the step, oldest first */
};

static void search_close(struct search *search)
{
    sr_review_query_close(&search->query);
    sr_audit_step_close(&search->step);
    sr_buf_close(&search->matches);
}

static void code_position(struct sr_review_codec *codec, void *until)
{
    sr_review_code_number(codec, until);
}

static bool is_full(const struct search *search)
{
    return search->page->entries >= search->limit || search->page->body.size >= SR_PAGE_BYTES;
}

static void collect(void *arg, const struct sr_audit_entry *entry)
{
    struct search *search = arg;
    /* A search returns whole blocks, but the previous page can stop inside one. */
    if (entry->number <= search->until &&
        sr_audit_query_matches(&search->query.conditions, entry)) {
        sr_buf_append(&search->matches, entry, sizeof(*entry));
    }
}

static int advance(struct search *search, struct sr_view *view, struct sr_err *err)
{
    const struct sr_audit_step_request request = {.direction = SR_AUDIT_BACKWARD,
                                                  .filters = search->query.filters,
                                                  .position = search->until};
    SR_TRY(sr_review_step(search->page, view, &request, collect, search, &search->step, err));
    uint64_t rest = search->step.position;
    if (search->step.result == SR_AUDIT_STEP_UNREADABLE) {
        search->page->unreadable += search->until - rest;
    }
    const char *subject = search->query.conditions.key;
    const struct sr_audit_entry *matches = (void *)search->matches.data;
    size_t left = search->matches.size / sizeof(*matches);
    for (; left > 0 && !is_full(search); left--) {
        append_entry(&matches[left - 1], sr_bytes_of(subject != NULL ? subject : ""),
                     search->all_keys, &search->page->body);
        search->page->entries++;
    }
    search->until = left > 0 ? matches[left - 1].number : rest;
    return SR_OK;
}

int sr_review_search_audit(const Strongroom__V1__SearchAuditRequest *request, struct sr_view *view,
                           struct sr_review_page *page, struct sr_err *err)
{
    uint64_t head = sr_review_head(view);
    uint64_t limit = request->limit > 0 ? request->limit : ENTRIES_DEFAULT;
    SR_AUTO(search_close)
    struct search search = {.page = page,
                            .limit = limit < ENTRIES_MAX ? limit : ENTRIES_MAX,
                            .all_keys = request->all_keys,
                            .until = head};
    if (request->until_entry != 0 && request->until_entry < search.until) {
        search.until = request->until_entry;
    }
    SR_TRY(sr_review_query_open(request->query, &search.query, err));
    struct sr_review_position position = {code_position, &search.until,
                                          sr_buf_bytes(&search.query.scope)};
    SR_TRY(sr_review_load(page, request->page_token, position, err));
    if (search.until > head) {
        return sr_reject(err, SR_API_PAGE_TOKEN);
    }
    SR_TRY(advance(&search, view, err));
    Strongroom__V1__SearchAuditResponse response = STRONGROOM__V1__SEARCH_AUDIT_RESPONSE__INIT;
    if (search.until > 0) {
        response.next_page_token = sr_review_save(page, position);
        if (!page->must_end && !is_full(&search)) {
            return SR_AGAIN;
        }
    }
    response.examined = page->examined;
    response.unreadable = page->unreadable;
    sr_message_append(&page->body, &response.base);
    return SR_OK;
}
