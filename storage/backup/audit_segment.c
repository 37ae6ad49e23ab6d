/* SPDX-License-Identifier: Apache-2.0
 *
 * Names, finds, and reads the audit log segments at a backup target. The search follows the hash
 * chain backward from a known entry, so segments of other clusters, of an abandoned fork, and of an
 * interrupted move are ignored.
 */
#include "storage/backup/audit_segment.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/backup/subject_keys.h"

#define LISTED_MAX ((size_t)8 * 1024 * 1024)
/* Once excerpts take this much memory, the remaining segments are read in full. */
#define EXCERPTS_BYTES_MAX ((size_t)1 << 30)

struct index_hashes {
    uint8_t own[SR_AUDIT_HASH_BYTES];
    uint8_t previous[SR_AUDIT_HASH_BYTES];
};

void sr_audit_segment_name(const struct sr_audit_segment *segment, char out[SR_TARGET_NAME_MAX])
{
    (void)snprintf(out, SR_TARGET_NAME_MAX,
                   SR_AUDIT_SEGMENT_PREFIX "%016" PRIx64 "/%016" PRIx64 "-%016" PRIx64
                                           "-%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64 ".srl",
                   segment->prefix_id, segment->last, segment->last_hash, segment->after,
                   segment->after_hash, segment->size);
}

void sr_audit_segment_index_name(const struct sr_audit_segment *segment,
                                 char out[SR_TARGET_NAME_MAX])
{
    sr_audit_segment_name(segment, out);
    out[strlen(out) - 1] = 'i';
}

bool sr_audit_segment_parse(const char *name, struct sr_audit_segment *ret)
{
    uint64_t *fields[] = {&ret->prefix_id, &ret->last,       &ret->last_hash,
                          &ret->after,     &ret->after_hash, &ret->size};
    const char *at = name + strnlen(name, strlen(SR_AUDIT_SEGMENT_PREFIX));
    char expected[SR_TARGET_NAME_MAX];
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        char *end = NULL;
        *fields[i] = strtoull(at, &end, 16);
        at = end + (*end != 0);
    }
    sr_audit_segment_name(ret, expected);
    return strcmp(name, expected) == 0 && ret->after < ret->last;
}

static int report_gap(struct sr_audit_segment_reader *reader, uint64_t after, uint64_t last,
                      int status, const char *cause)
{
    reader->missing += last - after;
    (void)sr_err_set(&reader->gap, status, "audit entries %" PRIu64 " to %" PRIu64 ": %s",
                     after + 1, last, cause);
    if (reader->on_gap != NULL) {
        reader->on_gap(reader->arg, reader->gap.text);
    }
    return status;
}

/* ---- Finding ---- */

static int add_listed(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct sr_audit_segment_reader *reader = arg;
    struct sr_buf *listed = &reader->queue;
    struct sr_audit_segment segment;
    if (listed->size == LISTED_MAX * sizeof(segment)) {
        return sr_err_set(err, SR_LIMIT, "more than %zu segments of audit logs", LISTED_MAX);
    }
    if (sr_audit_segment_parse(object->name, &segment) && object->size == segment.size) {
        sr_buf_append(listed, &segment, sizeof(segment));
        if (reader->on_listed != NULL) {
            reader->on_listed(reader->arg, listed->size / sizeof(segment));
        }
    }
    return SR_OK;
}

static int newest_first(const void *a, const void *b)
{
    uint64_t left = ((const struct sr_audit_segment *)a)->last;
    uint64_t right = ((const struct sr_audit_segment *)b)->last;
    return (left < right) - (left > right);
}

static bool is_rejected(const struct sr_audit_segment_reader *reader,
                        const struct sr_audit_segment *segment)
{
    for (size_t i = 0; i < reader->rejected_count; i++) {
        if (memcmp(&reader->rejected[i], segment, sizeof(*segment)) == 0) {
            return true;
        }
    }
    return false;
}

/* Two clusters can move the same entries, if the first does so after its last backup. Its successor
 * then lacks the key of that copy. So the cluster that has moved the following entries is
 * preferred. Beyond that, the longer one is, because a search then reads it, and can reject it. A
 * false name that is shorter would leave a gap instead. */
static bool is_better(const struct sr_audit_segment_reader *reader,
                      const struct sr_audit_segment *segment, const struct sr_audit_segment *other,
                      uint64_t prefix_id)
{
    if (is_rejected(reader, segment) != is_rejected(reader, other)) {
        return is_rejected(reader, other);
    }
    if ((segment->prefix_id == prefix_id) != (other->prefix_id == prefix_id)) {
        return segment->prefix_id == prefix_id;
    }
    return segment->after < other->after;
}

/* Returns the best of the @count segments in @list that end where its first one does. */
static struct sr_audit_segment choose_copy(struct sr_audit_segment_reader *reader,
                                           const struct sr_audit_segment *list, size_t count,
                                           uint64_t prefix_id)
{
    const struct sr_audit_segment *best = list;
    for (size_t i = 1; i < count && list[i].last == list->last; i++) {
        if (list[i].last_hash == list->last_hash) {
            reader->has_alternatives = true;
            best = is_better(reader, &list[i], best, prefix_id) ? &list[i] : best;
        }
    }
    return *best;
}

/* Keeps the listed segments that are on the chain. No hash leads across a gap, so the chain resumes
 * with the next segment of the same cluster. */
static void follow_chain(struct sr_audit_segment_reader *reader, uint64_t after,
                         const struct sr_audit_link *until)
{
    static const char cause[] = "deleted: their segment is missing, or has the wrong size";
    struct sr_audit_segment *list = (void *)reader->queue.data;
    size_t count = reader->queue.size / sizeof(*list);
    size_t kept = 0;
    struct sr_audit_segment next = {.prefix_id = reader->prefix_id,
                                    .after = until->number,
                                    .after_hash = sr_get_u64(until->hash)};
    if (count > 0) {
        qsort(list, count, sizeof(*list), newest_first);
    }
    for (size_t i = 0; i < count && list[i].last > after; i++) {
        bool resumes = list[i].last < next.after && list[i].prefix_id == next.prefix_id;
        if (resumes) {
            (void)report_gap(reader, list[i].last, next.after, SR_CORRUPT, cause);
        }
        if (resumes || (list[i].last == next.after && list[i].last_hash == next.after_hash)) {
            next = choose_copy(reader, &list[i], count - i, next.prefix_id);
            list[kept++] = next;
        }
    }
    if (next.after > after) {
        (void)report_gap(reader, after, next.after, SR_CORRUPT, cause);
    }
    reader->queue.size = kept * sizeof(*list);
}

static void drop_excerpts(struct sr_audit_segment_reader *reader)
{
    struct sr_buf *excerpts = (void *)reader->excerpts.data;
    for (size_t i = 0; i < reader->excerpts.size / sizeof(*excerpts); i++) {
        sr_buf_wipe(&excerpts[i]);
    }
    sr_buf_close(&reader->excerpts);
}

int sr_audit_segments_find(struct sr_audit_segment_reader *reader, uint64_t after,
                           const struct sr_audit_link *until, struct sr_err *err)
{
    drop_excerpts(reader);
    sr_buf_clear(&reader->index_hashes);
    sr_buf_clear(&reader->queue);
    for (size_t i = 0; after < until->number && i < reader->target_count; i++) {
        struct sr_target *target = reader->targets[i];
        SR_TRY(reader->is_strict
                   ? sr_target_list(target, SR_AUDIT_SEGMENT_PREFIX, add_listed, reader, err)
                   : sr_target_list_readable(target, SR_AUDIT_SEGMENT_PREFIX, NULL, add_listed,
                                             reader, err));
    }
    follow_chain(reader, after, until);
    reader->rest = (struct sr_reader){0};
    reader->until = until->number;
    return SR_OK;
}

/* ---- Reading ---- */

struct request {
    struct sr_audit_segment_reader *reader;
    struct sr_target *target;
    const char *name;
};

static int get_with_any_key(void *arg, struct sr_err *err)
{
    const struct request *request = arg;
    struct sr_audit_segment_reader *reader = request->reader;
    int status = SR_KEY;
    for (size_t k = 0; status == SR_KEY && (k == 0 || k < reader->key_count); k++) {
        struct sr_archive_keyring keyring = {.recovery_private = reader->keys[k]};
        status = sr_object_get(request->target, request->name, SR_OBJECT_ANY_SIGNER,
                               reader->key_count > 0 ? &keyring : NULL, &reader->plain, err);
    }
    return status;
}

/* Tries each target until one has an intact copy. Any signer is accepted here, so a forgery looks
 * intact, and the oldest version comes first. */
static int download(struct sr_audit_segment_reader *reader, const char *name, struct sr_err *err)
{
    int status = sr_err_set(err, SR_CORRUPT, "deleted: %s no longer exists", name);
    for (size_t i = 0; status != SR_OK && i < reader->target_count; i++) {
        struct sr_err why = {0};
        struct request request = {reader, reader->targets[i], name};
        int got = reader->is_strict ? get_with_any_key(&request, &why)
                                    : sr_target_try_versions(request.target, name, SR_OLDEST_FIRST,
                                                             get_with_any_key, &request, &why);
        if (got != SR_NOT_FOUND) {
            status = got == SR_OK ? SR_OK : sr_err_set(err, got, "%s", why.text);
        }
    }
    return status;
}

int sr_audit_segments_filter(struct sr_audit_segment_reader *reader, uint64_t after,
                             struct sr_bytes index_hash, struct sr_audit_filters filters,
                             struct sr_err *err)
{
    const struct sr_audit_segment *list = (void *)reader->queue.data;
    size_t count = reader->queue.size / sizeof(*list);
    struct sr_reader newest = sr_reader_of(index_hash.data, index_hash.size);
    uint8_t hash[SR_AUDIT_HASH_BYTES];
    sr_read_copy(&newest, hash, sizeof(hash));
    for (size_t i = 0, bytes = 0; i < count && list[i].after >= after && bytes < EXCERPTS_BYTES_MAX;
         i++) {
        char name[SR_TARGET_NAME_MAX];
        struct sr_bytes found = {0};
        struct sr_buf excerpt = {0};
        struct index_hashes hashes;
        memcpy(hashes.own, hash, sizeof(hash));
        sr_audit_segment_index_name(&list[i], name);
        SR_TRY(download(reader, name, err));
        SR_TRY_PREFIX(
            sr_audit_segment_index_search(sr_buf_bytes(&reader->plain), hash, filters, &found, err),
            err, "%s", name);
        if (filters.count == 0) {
            memcpy(hashes.previous, hash, sizeof(hash));
            sr_buf_append(&reader->index_hashes, &hashes, sizeof(hashes));
            continue;
        }
        sr_buf_append(&excerpt, found.data, found.size);
        sr_buf_append(&reader->excerpts, &excerpt, sizeof(excerpt));
        bytes += excerpt.capacity;
    }
    return SR_OK;
}

int sr_audit_segment_download(struct sr_audit_segment_reader *reader,
                              const struct sr_audit_segment *segment, struct sr_err *err)
{
    char name[SR_TARGET_NAME_MAX];
    sr_audit_segment_name(segment, name);
    int status = download(reader, name, err);
    reader->rest = sr_reader_of(reader->plain.data, reader->plain.size);
    return status == SR_CORRUPT || status == SR_KEY
               ? report_gap(reader, segment->after, segment->last, status, err->text)
               : status;
}

static bool has_index(struct sr_bytes blocks, struct index_hashes hashes)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf index = {0};
    struct sr_err why = {0};
    uint8_t *hash = hashes.previous;
    return sr_audit_segment_index_build(blocks, hash, &index, &why) == SR_OK &&
           memcmp(hash, hashes.own, sizeof(hashes.own)) == 0;
}

/* Takes the oldest segment from the queue. */
static int load_next(struct sr_audit_segment_reader *reader, struct sr_err *err)
{
    const struct sr_audit_segment *list = (void *)reader->queue.data;
    struct sr_buf *excerpts = (void *)reader->excerpts.data;
    reader->queue.size -= sizeof(*list);
    size_t at = reader->queue.size / sizeof(*list);
    reader->is_excerpt = at < reader->excerpts.size / sizeof(*excerpts) && excerpts[at].size > 0;
    if (!reader->is_excerpt) {
        const struct index_hashes *hashes = (void *)reader->index_hashes.data;
        SR_TRY(sr_audit_segment_download(reader, &list[at], err));
        if (at < reader->index_hashes.size / sizeof(*hashes) &&
            !has_index(sr_buf_bytes(&reader->plain), hashes[at])) {
            reader->false_indexes++;
            reader->false_index = list[at];
        }
        return SR_OK;
    }
    sr_buf_wipe(&reader->plain);
    reader->plain = SR_TAKE(excerpts[at]);
    reader->rest = sr_reader_of(reader->plain.data, reader->plain.size);
    return SR_OK;
}

int sr_audit_segments_next(struct sr_audit_segment_reader *reader, uint64_t after,
                           struct sr_audit_block *ret, struct sr_err *err)
{
    /* The first block of an excerpt must continue the chain: it authenticates those before it. */
    for (reader->is_filtered = reader->is_excerpt;; reader->is_filtered = false) {
        /* The first segment may start before @after. */
        while (sr_reader_left(&reader->rest) > 0 && sr_audit_block_read(&reader->rest, ret)) {
            if (ret->end.number > after) {
                return SR_OK;
            }
        }
        if (reader->queue.size == 0) {
            return sr_err_set(err, SR_NOT_FOUND, "no segment is left");
        }
        int status = load_next(reader, err);
        if (status != SR_OK && status != SR_CORRUPT && status != SR_KEY) {
            return status;
        }
    }
}

void sr_audit_segments_close(struct sr_audit_segment_reader *reader)
{
    drop_excerpts(reader);
    sr_buf_close(&reader->index_hashes);
    sr_buf_close(&reader->queue);
    sr_buf_wipe(&reader->plain);
}
