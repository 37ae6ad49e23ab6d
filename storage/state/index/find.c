/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one page of a lookup in an index, which finds records by fields of their JSON values. An
 * entry maps a name to a record's key. The name is a head, which identifies the index, and a tail,
 * which starts with the encoded values. A position is such a tail. A request selects a few spans
 * of names (spans.h), which the page walks in order.
 *
 * A page ends only before a record that the caller may read, and its token names the last one
 * returned, so neither depends on other records. A position contains an indexed value, so a token
 * for the last entry that was examined could reveal the value of a record that was skipped.
 *
 * A page that skips many entries takes several views, and entries have no history. So each later
 * step adds the entries that have appeared behind its position, which it finds through the events,
 * and reads the page's entries again. Unlike a restart, this finishes even if a record keeps
 * changing.
 */
#include "storage/state/index/find.h"

#include <stdlib.h>

#include "proto/internal_key.h"
#include "proto/message.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/events.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/core/change.h"
#include "storage/state/index/build.h"
#include "storage/state/index/extract.h"
#include "storage/state/index/spans.h"
#include "storage/state/range/response.h"

/* The API promises this for a request without a limit (proto/index.proto). */
#define DEFAULT_LIMIT 100
/* Bounds how long one step reads events. A longer backlog takes further steps. */
#define EVENT_WORK ((size_t)4 * SR_READ_BATCH_KEYS)
/* Reading this much of a record's list of entries is one unit of work. */
#define LIST_BYTES_PER_UNIT 2048
#define TOKEN_ENCRYPTED     0xff /* the first byte, which is otherwise an sr_index_type */
/* The longest position: a tuple and a key's hash. */
#define TOKEN_BYTES_MAX (SR_INDEX_TUPLE_BYTES_MAX + SR_ENTRY_HASH_BYTES)

struct walk {
    struct sr_find *find;
    const struct sr_find_options *options;
    struct sr_view *view;
    struct sr_work work;   /* for entries that are not returned */
    struct sr_spans spans; /* what the request selects */
    struct sr_span left;   /* of the current one */
    bool is_full;
};

/* A token ends with this hash, because its position would skip arbitrary records of another prefix,
 * or of an index that was created again with another definition. */
static void append_origin(struct sr_buf *out, const Strongroom__V1__IndexStatus *index,
                          const Strongroom__V1__FindRequest *request)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf origin = {0};
    sr_buf_append(&origin, index->keys, strlen(index->keys) + 1);
    sr_buf_append_u8(&origin, (uint8_t)index->n_fields);
    for (size_t i = 0; i < index->n_fields; i++) {
        const Strongroom__V1__IndexField *field = index->fields[i];
        sr_buf_append_u8(&origin, (uint8_t)field->type);
        sr_buf_append_u8(&origin, (uint8_t)field->n_paths);
        for (size_t k = 0; k < field->n_paths; k++) {
            sr_buf_append(&origin, field->paths[k], strlen(field->paths[k]) + 1);
        }
    }
    sr_buf_append(&origin, index->unique_within, strlen(index->unique_within) + 1);
    sr_buf_append_u8(&origin, index->unique != 0);
    sr_buf_append(&origin, request->prefix.data, request->prefix.len);
    sr_entry_append_hash(out, sr_buf_bytes(&origin));
}

/* A position contains an indexed value, and tokens end up in URLs and logs. So if the record
 * belongs to a subject (a person who can be erased), the subject's key encrypts the position. It is
 * encrypted like the value of a key that consists of the subject and a reserved suffix. No record
 * has that key, so a stored value cannot serve as a token. */
static void append_token(struct sr_view *view, struct sr_find *find)
{
    struct sr_bytes subject = sr_view_subject(view, sr_buf_bytes(&find->token_key));
    if (subject.size == 0) {
        sr_buf_append(&find->body, find->token.data, find->token.size);
        return;
    }
    find->token_key.size = subject.size;
    sr_buf_append(&find->token_key, SR_INTERNAL_PREFIX, SR_INTERNAL_PREFIX_BYTES);
    sr_buf_append_u8(&find->body, TOKEN_ENCRYPTED);
    sr_buf_append(&find->body, find->token_key.data, find->token_key.size);
    /* The result reports no failure. It only states whether a put would have to register the
     * subject, and a token is never stored. */
    (void)sr_subject_encrypt(
        sr_view_cipher(view), sr_buf_bytes(&find->token_key), subject.size,
        sr_buf_bytes(&find->token),
        sr_buf_extend(&find->body, find->token.size + SR_SUBJECT_OVERHEAD_BYTES));
}

/* Fills the empty @position. False: the token is invalid, or its subject was erased. */
static bool read_token(struct sr_view *view, const Strongroom__V1__IndexStatus *index,
                       const Strongroom__V1__FindRequest *request, struct sr_buf *position)
{
    struct sr_bytes token = sr_bytes_from(request->page_token);
    SR_AUTO(sr_buf_close) struct sr_buf origin = {0};
    append_origin(&origin, index, request);
    if (token.size <= origin.size ||
        !sr_bytes_equal((struct sr_bytes){token.data + token.size - origin.size, origin.size},
                        sr_buf_bytes(&origin))) {
        return false;
    }
    token.size -= origin.size;
    if (token.data[0] >= SR_INDEX_NUMBER && token.data[0] <= SR_INDEX_TIME) {
        sr_buf_append(position, token.data, token.size);
        /* Timing a lookup from a forged position would show whether one person has a value. So a
         * plain token is rejected if the index's pattern lies within subjects, where every real
         * token is encrypted. */
        return token.size <= TOKEN_BYTES_MAX &&
               sr_view_subject(view, sr_bytes_of(index->keys)).size == 0;
    }
    /* A ciphertext ends with the size of its subject. That comes from the client here, so the
     * token's size is checked before `name` is read. Without the check of the suffix, a client
     * could have a stored value decrypted as a position. */
    size_t subject_size = sr_subject_size_in(token);
    struct sr_bytes name = {token.data + 1, subject_size + SR_INTERNAL_PREFIX_BYTES};
    size_t overhead = 1 + name.size + SR_SUBJECT_OVERHEAD_BYTES;
    struct sr_err ignored;
    return token.data[0] == TOKEN_ENCRYPTED && token.size > overhead &&
           token.size - overhead <= TOKEN_BYTES_MAX &&
           sr_key_is_internal(
               (struct sr_bytes){name.data + subject_size, SR_INTERNAL_PREFIX_BYTES}) &&
           sr_subject_decrypt(sr_view_cipher(view), name,
                              (struct sr_bytes){name.data + name.size, token.size - 1 - name.size},
                              sr_buf_extend(position, token.size - overhead), &ignored) == SR_OK;
}

enum sr_api_error sr_find_prepare(struct sr_find *find, struct sr_view *view,
                                  const Strongroom__V1__FindRequest *request,
                                  const Strongroom__V1__IndexStatus **ret)
{
    /* Listing everything must be requested explicitly. Otherwise a client that has omitted the
     * value by mistake would get all records. */
    bool selects =
        request->n_values > 0 || request->all || *request->start != 0 || *request->end != 0;
    if (!selects || request->limit < 0 || request->prefix.len > SR_KEY_BYTES_MAX) {
        return SR_API_FIND_INVALID;
    }
    *ret = view->policy != NULL ? sr_index_named(view->policy->message, request->index) : NULL;
    /* An index in any other state lacks entries, and would silently omit records. */
    if (*ret == NULL || (*ret)->state != STRONGROOM__V1__INDEX_STATUS__STATE__READY) {
        return *ret == NULL ? SR_API_INDEX_NOT_FOUND : SR_API_INDEX_NOT_READY;
    }
    enum sr_api_error error = sr_spans_check(*ret, request);
    if (error != SR_API_NONE) {
        return error;
    }
    /* This runs before each step, but the token must be decoded only once. read_token appends to
     * find->start, so a second call would corrupt the position. */
    return find->start.size > 0 || request->page_token.len == 0 ||
                   read_token(view, *ret, request, &find->start)
               ? SR_API_NONE
               : SR_API_PAGE_TOKEN;
}

/* Replaces all but the first @kept bytes of @buf. Names contain values, so growing must leave no
 * copy in freed memory. The spare byte is for pass. */
static void replace_tail(struct sr_buf *buf, size_t kept, struct sr_bytes tail)
{
    buf->size = kept;
    sr_buf_reserve_wiping(buf, tail.size + 1);
    sr_buf_append(buf, tail.data, tail.size);
}

static struct sr_bytes tail_of(const struct walk *walk, const struct sr_buf *name)
{
    return (struct sr_bytes){name->data + walk->spans.head_size,
                             name->size - walk->spans.head_size};
}

/* Excludes @position, unless it is empty, and all that comes before it. */
static void pass(struct walk *walk, struct sr_bytes position)
{
    if (position.size == 0) {
        return;
    }
    if (walk->options->request->descending) {
        if (sr_bytes_compare(position, tail_of(walk, &walk->left.high)) < 0) {
            replace_tail(&walk->left.high, walk->spans.head_size, position);
        }
    } else if (sr_bytes_compare(position, tail_of(walk, &walk->left.low)) >= 0) {
        replace_tail(&walk->left.low, walk->spans.head_size, position);
        /* The low bound is inclusive, and this is the smallest name after the position. */
        sr_buf_append_u8(&walk->left.low, 0);
    }
}

static bool is_selected(const struct walk *walk, struct sr_bytes name)
{
    for (size_t i = 0; i < walk->spans.count; i++) {
        if (sr_span_has(&walk->spans.list[i], name)) {
            return true;
        }
    }
    return false;
}

/* Whether the walk reaches @one after @other, or @other is empty. */
static bool follows(const struct walk *walk, struct sr_bytes one, struct sr_bytes other)
{
    int order = sr_bytes_compare(one, other);
    return other.size == 0 || (walk->options->request->descending ? order < 0 : order > 0);
}

/* Fills the empty @ret with the first name of the record @key that the request selects, if any.
 * Sets @ret_bytes to the size of the record's list, which the caller must count as work, because it
 * can have thousands of names. */
static int first_name(const struct walk *walk, struct sr_bytes key, struct sr_buf *ret,
                      size_t *ret_bytes, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf list = {0};
    SR_TRY(sr_entries_list(walk->view, key, &list, err));
    *ret_bytes = list.size;
    struct sr_reader reader = sr_reader_of(list.data, list.size);
    for (struct sr_bytes name; sr_entry_list_next(&reader, &name);) {
        if (is_selected(walk, name) && (ret->size == 0 || follows(walk, sr_buf_bytes(ret), name))) {
            replace_tail(ret, 0, name);
        }
    }
    return SR_OK;
}

static void add_name(struct sr_buf *list, const struct sr_buf *name)
{
    sr_buf_reserve_wiping(list, 1 + name->size);
    sr_buf_append_u8(list, (uint8_t)name->size);
    sr_buf_append(list, name->data, name->size);
}

/* The head narrows the entries only to a starred segment of the index's pattern, so the prefix must
 * still be compared. A record that waits for its erasure is hidden, but keeps its entries, because
 * the erasure can be canceled. */
static bool is_wanted(const struct walk *walk, struct sr_bytes key)
{
    struct sr_bytes prefix = sr_bytes_from(walk->options->request->prefix);
    /* The permission comes first, so that the duration does not identify an unreadable key. */
    return walk->options->permits(walk->options->arg, key) && key.size >= prefix.size &&
           sr_bytes_equal((struct sr_bytes){key.data, prefix.size}, prefix) &&
           sr_view_hides(walk->view, key) == NULL;
}

static int add_record(struct walk *walk, const struct sr_entry *entry, struct sr_err *err)
{
    struct sr_bytes key = sr_buf_bytes(&entry->key);
    const Strongroom__V1__FindRequest *request = walk->options->request;
    struct sr_find *find = walk->find;
    struct sr_version version;
    int status = sr_view_get(walk->view, key, INT64_MAX, &version, err);
    /* A record and its entries change together, and stale entries and hidden records were skipped.
     * So the record must exist. */
    if (status == SR_NOT_FOUND) {
        (void)sr_err_set(&walk->view->err, SR_CORRUPT, "entries: an entry has no record");
        return sr_view_failed(walk->view, err);
    }
    SR_TRY(status);
    /* The size is computed, so that the page ends at the same record when the body is omitted. */
    size_t size = sr_response_key_value_size(key, &version, !request->keys_only);
    /* This is tested only when another record is found, so the last page has no token.
     * SR_READ_BATCH_KEYS caps any limit, because one step must be able to read the entire page
     * again. The keys have a limit of their own, because they are written to the audit log. */
    walk->is_full = find->count == (request->limit > 0 ? (size_t)request->limit : DEFAULT_LIMIT) ||
                    find->count == SR_READ_BATCH_KEYS ||
                    !sr_response_page_has_space(find->bytes, size) ||
                    find->keys.size >= SR_PAGE_BYTES / 8;
    if (walk->is_full) {
        size_t content = sr_response_begin(&find->body, SR_TAG_FIND_NEXT_PAGE_TOKEN);
        append_token(walk->view, find);
        append_origin(&find->body, walk->options->index, request);
        sr_response_end(&find->body, content);
        /* If events remain, another step follows, and may find that records have left the page. The
         * walk must then continue after the last returned entry, or it would skip those that did
         * not fit. */
        replace_tail(&find->position, 0, sr_buf_bytes(&find->token));
        return SR_OK;
    }
    find->count++;
    find->bytes += size;
    add_name(&find->names, &entry->name);
    replace_tail(&find->token, 0, tail_of(walk, &entry->name));
    replace_tail(&find->token_key, 0, key);
    sr_audit_keys_add(&find->keys, SR_AUDIT_READ, key, (struct sr_bytes){0});
    return walk->options->omits_body
               ? SR_OK
               : sr_response_key_value(&find->body, SR_TAG_FIND_KVS, walk->view, key, &version,
                                       !request->keys_only, err);
}

/* Whether a record can have several tuples, which takes a wildcard or a filter. A quoted star only
 * causes an unnecessary check. */
static bool can_repeat(const Strongroom__V1__IndexStatus *index)
{
    for (size_t i = 0; i < index->n_fields; i++) {
        for (size_t k = 0; k < index->fields[i]->n_paths; k++) {
            if (strpbrk(index->fields[i]->paths[k], "*?") != NULL) {
                return true;
            }
        }
    }
    return false;
}

/* Adds the record of @entry to the page, or skips it. A record appears only at its first name,
 * which avoids repeating it without remembering earlier pages. */
static int visit(struct walk *walk, const struct sr_entry *entry, struct sr_err *err)
{
    struct sr_bytes key = sr_buf_bytes(&entry->key);
    SR_AUTO(sr_buf_wipe) struct sr_buf first = {0};
    size_t list_bytes = 0;
    /* A stale entry is one that its record no longer has, but that this node has yet to delete. */
    bool is_shown = !entry->is_stale && is_wanted(walk, key);
    if (is_shown && can_repeat(walk->options->index)) {
        SR_TRY(first_name(walk, key, &first, &list_bytes, err));
    }
    if (is_shown &&
        (first.size == 0 || sr_bytes_equal(sr_buf_bytes(&first), sr_buf_bytes(&entry->name)))) {
        SR_TRY(add_record(walk, entry, err));
        walk->find->bytes += list_bytes; /* one step must be able to read the page again */
        if (walk->options->short_work > 0) {
            sr_work_spend(&walk->work, 2); /* for its entry and its value */
        }
        return SR_OK;
    }
    /* The page's limits bound the returned entries. This bounds the skipped ones in one step. */
    sr_work_spend(&walk->work, sr_key_weight(key) + list_bytes / LIST_BYTES_PER_UNIT);
    return SR_OK;
}

static int walk_span(struct walk *walk, const struct sr_span *span, struct sr_err *err)
{
    bool descends = walk->options->request->descending;
    SR_AUTO(sr_entry_close) struct sr_entry entry = {0};
    replace_tail(&walk->left.low, 0, sr_buf_bytes(&span->low));
    replace_tail(&walk->left.high, 0, sr_buf_bytes(&span->high));
    pass(walk, sr_buf_bytes(&walk->find->start));
    while (!walk->is_full && walk->work.left > 0) {
        pass(walk, sr_buf_bytes(&walk->find->position));
        SR_TRY(sr_entries_seek(walk->view,
                               sr_buf_bytes(descends ? &walk->left.high : &walk->left.low),
                               descends, &entry, err));
        if (!sr_span_has(&walk->left, sr_buf_bytes(&entry.name))) {
            return SR_OK;
        }
        replace_tail(&walk->find->position, 0, tail_of(walk, &entry.name));
        SR_TRY(visit(walk, &entry, err));
    }
    return walk->is_full ? SR_OK : SR_AGAIN;
}

/* ---- Continuing in a later view ---- */

static bool wants_event(const void *arg, struct sr_bytes key)
{
    const struct walk *walk = arg;
    if (sr_key_is_internal(key)) {
        return sr_marker_kind_of(key) == SR_MARKER_RESTORE;
    }
    return is_wanted(walk, key) && sr_index_matches(walk->options->index, key);
}

/* Adds the names of changed records that the walk has passed. SR_AGAIN: there are more events. */
static int add_changes(struct walk *walk, struct sr_err *err)
{
    struct sr_find *find = walk->find;
    const struct sr_event_filter filter = {wants_event, walk};
    struct sr_work work = {.left = EVENT_WORK};
    SR_AUTO(sr_events_close) struct sr_events events = {0};
    sr_events_open(&events, walk->view, find->revision, find->sub, &filter);
    int status;
    while ((status = sr_events_next(&events, &work, err)) == SR_OK) {
        /* The records of a restored subject have no events, and the walk may have passed them while
         * they were hidden. So the page starts again. */
        if (sr_key_is_internal(events.key)) {
            find->revision = 0;
            return SR_AGAIN;
        }
        SR_AUTO(sr_buf_wipe) struct sr_buf name = {0};
        size_t list_bytes = 0;
        SR_TRY(first_name(walk, events.key, &name, &list_bytes, err));
        sr_work_spend(&work, list_bytes / LIST_BYTES_PER_UNIT);
        /* Names up to the start belong to earlier pages, and the walk itself will reach those after
         * the position. */
        if (name.size > 0 && follows(walk, tail_of(walk, &name), sr_buf_bytes(&find->start)) &&
            !follows(walk, tail_of(walk, &name), sr_buf_bytes(&find->position))) {
            add_name(&find->names, &name);
        }
    }
    find->revision = events.revision;
    find->sub = events.sub;
    return status == SR_NOT_FOUND ? SR_OK : status;
}

static int compare_names(const void *one, const void *other)
{
    return sr_bytes_compare(*(const struct sr_bytes *)one, *(const struct sr_bytes *)other);
}

/* Builds the page again from those of its names that still exist. add_changes appends names in the
 * order of their events, and may repeat one, so they are sorted first. The loop ignores the budget,
 * because the names that it did not reach would be lost. The size of a page and EVENT_WORK bound
 * their number. */
static int read_again(struct walk *walk, struct sr_err *err)
{
    struct sr_find *find = walk->find;
    SR_AUTO(sr_buf_wipe) struct sr_buf list = SR_TAKE(find->names);
    SR_AUTO(sr_buf_close) struct sr_buf array = {0};
    SR_AUTO(sr_entry_close) struct sr_entry entry = {0};
    struct sr_reader reader = sr_reader_of(list.data, list.size);
    for (struct sr_bytes name; sr_entry_list_next(&reader, &name);) {
        sr_buf_append(&array, &name, sizeof(name));
    }
    struct sr_bytes *names = (void *)array.data;
    size_t count = array.size / sizeof(*names);
    if (count > 0) {
        qsort(names, count, sizeof(*names), compare_names);
    }
    find->count = find->bytes = find->body.size = find->keys.size = find->token.size = 0;
    for (size_t i = 0; i < count && !walk->is_full; i++) {
        size_t at = walk->options->request->descending ? count - 1 - i : i;
        if (at > 0 && sr_bytes_equal(names[at], names[at - 1])) {
            continue;
        }
        SR_TRY(sr_entries_seek(walk->view, names[at], false, &entry, err));
        if (sr_bytes_equal(sr_buf_bytes(&entry.name), names[at])) {
            SR_TRY(visit(walk, &entry, err));
        }
    }
    return SR_OK;
}

/* Brings the page up to the revision of the view. SR_AGAIN: that takes another step. */
static int catch_up(struct walk *walk, struct sr_err *err)
{
    struct sr_find *find = walk->find;
    /* The page starts from its token at the first step, or if compaction has removed the events
     * that would show what has changed. */
    if (find->revision == 0 || !sr_events_are_available(walk->view, find->revision)) {
        find->names.size = find->position.size = 0;
        find->revision = sr_view_revision(walk->view) + 1;
        find->sub = 0;
        /* Without names, this only empties the page. */
        return read_again(walk, err);
    }
    /* No record has changed since the last step, so the page is still current. */
    if (find->revision > sr_view_revision(walk->view)) {
        return SR_OK;
    }
    int status = add_changes(walk, err);
    /* Reading again also cuts the names back to one page, so they do not accumulate during a long
     * backlog of events. */
    if (status == SR_OK || status == SR_AGAIN) {
        SR_TRY(read_again(walk, err));
    }
    return status;
}

static void walk_close(struct walk *walk)
{
    sr_spans_close(&walk->spans);
    sr_span_close(&walk->left);
}

int sr_find_step(struct sr_find *find, const struct sr_find_options *options, struct sr_view *view,
                 struct sr_err *err)
{
    size_t work = options->short_work > 0 ? options->short_work : SR_READ_BATCH_KEYS;
    SR_AUTO(walk_close)
    struct walk walk = {.find = find, .options = options, .view = view, .work = {.left = work}};
    sr_spans_open(&walk.spans, options->index, options->request);
    SR_TRY(catch_up(&walk, err));
    for (size_t i = 0; i < walk.spans.count; i++) {
        size_t at = options->request->descending ? walk.spans.count - 1 - i : i;
        SR_TRY(walk_span(&walk, &walk.spans.list[at], err));
    }
    /* The audit log outlives an erasure, so its keys must not reveal the order of their values. */
    sr_audit_keys_sort(&find->keys);
    return SR_OK;
}

void sr_find_close(struct sr_find *find)
{
    sr_buf_wipe(&find->body);
    sr_buf_wipe(&find->keys);
    sr_buf_wipe(&find->names);
    sr_buf_wipe(&find->start);
    sr_buf_wipe(&find->position);
    sr_buf_wipe(&find->token);
    sr_buf_wipe(&find->token_key);
    *find = (struct sr_find){0};
}
