/* SPDX-License-Identifier: Apache-2.0
 *
 * Walks the matching numbers and strings of an index. A page ends only before a record that the
 * caller may read, and its token names the last one returned, so neither depends on other records.
 */
#include "storage/state/index/find.h"

#include "proto/internal_key.h"
#include "proto/message.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/index/build.h"
#include "storage/state/index/extract.h"
#include "storage/state/kv/response.h"
#include "storage/state/kv/revision.h"

#define DEFAULT_LIMIT   100
#define TOKEN_ENCRYPTED 3 /* the first byte, which is otherwise an sr_index_type */
#define TOKEN_BYTES_MAX (SR_INDEX_ORDERED_BYTES + 2 * SR_ENTRY_HASH_BYTES + 2)

enum { RESPONSE_KVS = 2, RESPONSE_TOKEN = 3 };

struct walk {
    struct sr_find *find;
    const struct sr_find_options *options;
    struct sr_view *view;
    struct sr_work work;     /* for entries that are not returned */
    struct sr_buf low, high; /* the names that are left; high is exclusive */
    size_t head_size;
    bool is_full;
};

static bool has_value(const Strongroom__V1__FindRequest *request)
{
    return request->match_case == STRONGROOM__V1__FIND_REQUEST__MATCH_VALUE;
}

/* A position contains an indexed value, and tokens end up in URLs and logs. So the subject's key
 * encrypts it, and authenticates what precedes it. The suffix keeps that from being a record's key.
 */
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
    (void)sr_subject_encrypt(
        sr_view_cipher(view), sr_buf_bytes(&find->token_key), subject.size,
        sr_buf_bytes(&find->token),
        sr_buf_extend(&find->body, find->token.size + SR_SUBJECT_OVERHEAD_BYTES));
}

/* Fills the empty @position. False: the token is invalid, or its subject was erased. */
static bool read_token(struct sr_view *view, const Strongroom__V1__IndexStatus *index,
                       struct sr_bytes token, struct sr_buf *position)
{
    if (token.data[0] == SR_INDEX_NUMBER || token.data[0] == SR_INDEX_STRING) {
        sr_buf_append(position, token.data, token.size);
        /* Timing a lookup from a forged position would show whether one person has a value. */
        return token.size <= TOKEN_BYTES_MAX &&
               sr_view_subject(view, sr_bytes_of(index->keys)).size == 0;
    }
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
    size_t bound_max = has_value(request) ? 0 : SR_INDEX_ORDERED_BYTES;
    bool selects =
        has_value(request) ||
        (request->match_case == STRONGROOM__V1__FIND_REQUEST__MATCH_ALL && request->all) ||
        *request->start != 0 || *request->end != 0;
    if (!selects || strlen(request->start) > bound_max || strlen(request->end) > bound_max ||
        request->limit < 0 || request->prefix.len > SR_KEY_BYTES_MAX) {
        return SR_API_FIND_INVALID;
    }
    *ret = view->policy != NULL ? sr_index_named(view->policy->message, request->index) : NULL;
    if (*ret == NULL || (*ret)->state != STRONGROOM__V1__INDEX_STATUS__STATE__READY) {
        return *ret == NULL ? SR_API_INDEX_NOT_FOUND : SR_API_INDEX_NOT_READY;
    }
    return find->position.size > 0 || request->page_token.len == 0 ||
                   read_token(view, *ret, sr_bytes_from(request->page_token), &find->position)
               ? SR_API_NONE
               : SR_API_PAGE_TOKEN;
}

/* Replaces all but the first @kept bytes of @buf. */
static void replace_tail(struct sr_buf *buf, size_t kept, struct sr_bytes tail)
{
    buf->size = kept;
    sr_buf_reserve_wiping(buf, tail.size + 1);
    sr_buf_append(buf, tail.data, tail.size);
}

static struct sr_bytes tail_of(const struct walk *walk, const struct sr_buf *name)
{
    return (struct sr_bytes){name->data + walk->head_size, name->size - walk->head_size};
}

/* Excludes @position, unless it is empty, and all that comes before it. */
static void pass(struct walk *walk, struct sr_bytes position)
{
    if (position.size == 0) {
        return;
    }
    if (walk->options->request->descending) {
        if (sr_bytes_compare(position, tail_of(walk, &walk->high)) < 0) {
            replace_tail(&walk->high, walk->head_size, position);
        }
    } else if (sr_bytes_compare(position, tail_of(walk, &walk->low)) >= 0) {
        replace_tail(&walk->low, walk->head_size, position);
        sr_buf_append_u8(&walk->low, 0);
    }
}

static bool append_bound(struct sr_buf *out, enum sr_index_type type, const char *text, bool is_end)
{
    if (text[0] != 0) {
        return sr_index_append_value(out, type, text);
    }
    sr_buf_append_u8(out, (uint8_t)(type + is_end));
    return true;
}

/* False: the request selects no value of @type. */
static bool set_bounds(struct walk *walk, enum sr_index_type type)
{
    const Strongroom__V1__FindRequest *request = walk->options->request;
    walk->low.size = walk->head_size;
    if (has_value(request) && !sr_index_append_value(&walk->low, type, request->value)) {
        return false;
    }
    replace_tail(&walk->high, 0, sr_buf_bytes(&walk->low));
    if (has_value(request)) {
        memset(sr_buf_extend(&walk->high, SR_ENTRY_HASH_BYTES + 1), 0xff, SR_ENTRY_HASH_BYTES + 1);
        return true;
    }
    return append_bound(&walk->low, type, request->start, false) &&
           append_bound(&walk->high, type, request->end, true);
}

static bool is_wanted(const struct walk *walk, struct sr_bytes key)
{
    struct sr_bytes prefix = sr_bytes_from(walk->options->request->prefix);
    /* The permission comes first, so that the duration does not identify an unreadable key. */
    return walk->options->permits(walk->options->arg, key) && key.size >= prefix.size &&
           sr_bytes_equal((struct sr_bytes){key.data, prefix.size}, prefix) &&
           sr_view_hides(walk->view, key) == NULL;
}

static int add_record(struct walk *walk, struct sr_bytes key, struct sr_err *err)
{
    const Strongroom__V1__FindRequest *request = walk->options->request;
    struct sr_find *find = walk->find;
    walk->is_full = find->count == (request->limit > 0 ? (size_t)request->limit : DEFAULT_LIMIT) ||
                    find->count == SR_READ_BATCH_KEYS || find->bytes >= SR_FIND_PAGE_BYTES ||
                    find->keys.size >= SR_FIND_PAGE_BYTES / 8;
    if (walk->is_full) {
        size_t content = sr_response_begin(&find->body, SR_RESPONSE_BYTES(RESPONSE_TOKEN));
        append_token(walk->view, find);
        sr_response_end(&find->body, content);
        return SR_OK;
    }
    struct sr_version version;
    int status = sr_view_get(walk->view, key, INT64_MAX, &version, err);
    if (status == SR_NOT_FOUND) {
        (void)sr_err_set(&walk->view->err, SR_CORRUPT, "entries: an entry has no record");
        return sr_view_failed(walk->view, err);
    }
    SR_TRY(status);
    find->count++;
    find->bytes += sr_response_key_value_size(key, &version, !request->keys_only);
    replace_tail(&find->token, 0, sr_buf_bytes(&find->position));
    replace_tail(&find->token_key, 0, key);
    sr_audit_keys_add(&find->keys, SR_AUDIT_READ, key, (struct sr_bytes){0});
    return walk->options->omits_body
               ? SR_OK
               : sr_response_key_value(&find->body, SR_RESPONSE_BYTES(RESPONSE_KVS), walk->view,
                                       key, &version, !request->keys_only, err);
}

static int walk_type(struct walk *walk, enum sr_index_type type, struct sr_err *err)
{
    const Strongroom__V1__FindRequest *request = walk->options->request;
    SR_AUTO(sr_entry_close) struct sr_entry entry = {0};
    if (!set_bounds(walk, type)) {
        return SR_OK;
    }
    while (!walk->is_full && walk->work.left > 0) {
        pass(walk, sr_buf_bytes(&walk->find->position));
        struct sr_bytes low = sr_buf_bytes(&walk->low);
        struct sr_bytes high = sr_buf_bytes(&walk->high);
        SR_TRY(sr_entries_seek(walk->view, request->descending ? high : low, request->descending,
                               &entry, err));
        if (sr_bytes_compare(sr_buf_bytes(&entry.name), low) < 0 ||
            sr_bytes_compare(sr_buf_bytes(&entry.name), high) >= 0) {
            return SR_OK;
        }
        replace_tail(&walk->find->position, 0, tail_of(walk, &entry.name));
        if (entry.is_stale || !is_wanted(walk, sr_buf_bytes(&entry.key))) {
            sr_work_spend(&walk->work, sr_key_weight(sr_buf_bytes(&entry.key)));
        } else {
            SR_TRY(add_record(walk, sr_buf_bytes(&entry.key), err));
        }
    }
    return walk->is_full ? SR_OK : SR_AGAIN;
}

static void walk_close(struct walk *walk)
{
    sr_buf_wipe(&walk->low);
    sr_buf_wipe(&walk->high);
}

int sr_find_step(struct sr_find *find, const struct sr_find_options *options, struct sr_view *view,
                 struct sr_err *err)
{
    SR_AUTO(walk_close)
    struct walk walk = {
        .find = find, .options = options, .view = view, .work = {.left = SR_READ_BATCH_KEYS}};
    bool descends = options->request->descending;
    sr_buf_reserve(&walk.low, UINT8_MAX);
    sr_buf_reserve(&walk.high, UINT8_MAX);
    sr_index_append_head(&walk.low, options->index, sr_bytes_from(options->request->prefix));
    walk.head_size = walk.low.size;
    SR_TRY(walk_type(&walk, descends ? SR_INDEX_STRING : SR_INDEX_NUMBER, err));
    SR_TRY(walk_type(&walk, descends ? SR_INDEX_NUMBER : SR_INDEX_STRING, err));
    sr_audit_keys_sort(&find->keys); /* the order of the values would outlive an erasure */
    return SR_OK;
}

void sr_find_close(struct sr_find *find)
{
    sr_buf_wipe(&find->body);
    sr_buf_wipe(&find->keys);
    sr_buf_wipe(&find->position);
    sr_buf_wipe(&find->token);
    sr_buf_wipe(&find->token_key);
    *find = (struct sr_find){0};
}
