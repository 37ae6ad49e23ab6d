/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the cache: a tree of records that a background call loads from a range and keeps
 * current with a watch. If it may have missed an event, it reloads while readers wait.
 */
#include <search.h>
#include <stdio.h>
#include <string.h>

#include "client/lib/api/stream.h"

#define DEFAULT_BYTES ((size_t)64 << 20)
#define PAUSE_MS      100 /* before a reload */
#define RECHECK_MS    10  /* readers poll, because a watch does not signal that it reconnected */

struct strongroom_cache {
    struct strongroom *client;
    size_t references; /* the user's, and one for each reader */
    struct call *background;
    struct strongroom_stream *stream;
    void *tree; /* of struct strongroom_record, each followed by its bytes */
    size_t count;
    size_t bytes;
    size_t bytes_max;
    int64_t revision; /* 0: the tree is incomplete */
    struct sr_list readers;
    enum strongroom_code end;
    char message[CALL_MESSAGE_BYTES];
    struct strongroom_bytes prefix; /* its bytes follow this struct */
};

struct cache_read {
    struct strongroom_cache *cache;
    struct strongroom_record wanted; /* the key; none for the call that opens the cache */
    int64_t revision;
};

/* ---- The tree ---- */

static int compare_records(const void *a, const void *b)
{
    const struct strongroom_record *one = a;
    const struct strongroom_record *other = b;
    return sr_bytes_compare((struct sr_bytes){(const uint8_t *)one->key.data, one->key.size},
                            (struct sr_bytes){(const uint8_t *)other->key.data, other->key.size});
}

static size_t size_of(const struct strongroom_record *record)
{
    return sizeof(*record) + record->key.size + record->value.size;
}

/* @copy has size_of(@record) bytes, or is NULL. */
static struct strongroom_record *copy_record(struct strongroom_record *copy,
                                             const struct strongroom_record *record)
{
    if (copy != NULL) {
        char *bytes = (char *)(copy + 1);
        *copy = *record;
        copy->key.data = memcpy(bytes, record->key.data, record->key.size);
        copy->value.data = memcpy(bytes + record->key.size, record->value.data, record->value.size);
    }
    return copy;
}

static struct strongroom_record *find_record(const struct strongroom_cache *cache,
                                             const struct strongroom_record *like)
{
    struct strongroom_record **found = tfind(like, &cache->tree, compare_records);
    return found == NULL ? NULL : *found;
}

static void apply_change(struct call *background, const struct strongroom_record *record,
                         bool is_delete)
{
    struct strongroom_cache *cache = background->task;
    struct strongroom_record *old = find_record(cache, record);
    if (old != NULL) {
        tdelete(old, &cache->tree, compare_records);
        cache->count--;
        cache->bytes -= size_of(old);
        sr_free(old);
    }
    if (is_delete) {
        return;
    }
    if (cache->bytes + size_of(record) > cache->bytes_max) {
        call_fail(background, STRONGROOM_LIMIT, "the records exceed the cache limit of %zu bytes",
                  cache->bytes_max);
        return;
    }
    struct strongroom_record *copy = copy_record(sr_try_alloc(size_of(record)), record);
    if (copy == NULL || tsearch(copy, &cache->tree, compare_records) == NULL) {
        sr_free(copy);
        call_fail_no_memory(background);
        return;
    }
    cache->count++;
    cache->bytes += size_of(copy);
}

static void clear_cache(struct strongroom_cache *cache)
{
    stream_free(cache->stream);
    tdestroy(cache->tree, sr_free);
    cache->stream = NULL;
    cache->tree = NULL;
    cache->count = cache->bytes = 0;
    cache->revision = 0;
}

/* ---- Loading and watching ---- */

static call_step load_cache;

static void wake_readers(struct strongroom_cache *cache)
{
    sr_list_each (at, &cache->readers) {
        call_finish(call_of(at));
    }
}

static void continue_reading(struct call *background, call_step *then)
{
    struct strongroom_cache *cache = background->task;
    enum strongroom_code code = background->result.code;
    if (code == STRONGROOM_OK || code == STRONGROOM_END) {
        stream_read(cache->stream, background, then);
    } else if (code == STRONGROOM_COMPACTED || code == STRONGROOM_NO_MEMORY) {
        clear_cache(cache);
        call_park(background, NULL, cache->client->now_ms + PAUSE_MS, load_cache);
    }
}

static void on_events(struct call *background)
{
    struct strongroom_cache *cache = background->task;
    for (size_t i = 0; call_is_ok(background) && i < background->result.event_count; i++) {
        apply_change(background, &background->result.events[i].record,
                     background->result.events[i].is_delete);
    }
    cache->revision = background->result.revision;
    background->is_opening = false;
    wake_readers(cache);
    continue_reading(background, on_events);
}

static void on_page(struct call *background)
{
    struct strongroom_cache *cache = background->task;
    for (size_t i = 0; call_is_ok(background) && i < background->result.record_count; i++) {
        apply_change(background, &background->result.records[i], false);
    }
    if (background->result.code != STRONGROOM_END) {
        continue_reading(background, on_page);
        return;
    }
    stream_free(cache->stream);
    cache->stream =
        watch_after(background, cache->prefix, STRONGROOM_PREFIX, background->result.revision);
    background->is_opening = true;
    continue_reading(background, on_events);
}

static void load_cache(struct call *background)
{
    struct strongroom_cache *cache = background->task;
    if (call_is_ok(background)) {
        background->is_opening = false;
        cache->stream = range_new(background, cache->prefix,
                                  &(struct strongroom_options){.flags = STRONGROOM_PREFIX});
        background->flags = 0;
        continue_reading(background, on_page);
    }
}

static void close_cache(struct call *background)
{
    struct strongroom_cache *cache = background->task;
    cache->background = NULL;
    cache->end = call_is_ok(background) ? STRONGROOM_CANCELLED : background->result.code;
    snprintf(cache->message, sizeof(cache->message), "%s",
             call_is_ok(background) ? "the cache was closed" : background->message);
    clear_cache(cache);
    wake_readers(cache);
}

/* ---- Readers ---- */

static void release_cache(struct strongroom_cache *cache)
{
    if (--cache->references == 0) {
        cache->client->references--;
        sr_free(cache);
    }
}

static void end_read(struct call *call)
{
    release_cache(((struct cache_read *)call->task)->cache);
}

/* Stale reads are not allowed during a replacement: the new cluster may never have had the data. */
static bool may_be_stale(const struct call *call, const struct strongroom_cache *cache)
{
    const struct replacement *replacement = &call->client->replacement;
    return (call->flags & STRONGROOM_STALE) != 0 && replacement->suspected_ms == 0 &&
           cache->stream->generation == replacement->generation &&
           cache->stream->promotions == replacement->promotions;
}

static void try_read(struct call *call)
{
    const struct cache_read *read = call->task;
    struct strongroom_cache *cache = read->cache;
    if (call_is_ok(call) && cache->end != STRONGROOM_OK) {
        call_fail(call, cache->end, "%s", cache->message);
    }
    if (!call_is_ok(call)) {
        return;
    }
    if (cache->revision == 0 || cache->revision < read->revision ||
        !(stream_is_live(cache->stream) || may_be_stale(call, cache))) {
        call_park(call, &cache->readers, call->client->now_ms + RECHECK_MS, try_read);
        return;
    }
    const struct strongroom_record *record = find_record(cache, &read->wanted);
    call->result.revision = cache->revision;
    if (call->is_opening) {
        call->result.count = (int64_t)cache->count;
    } else if (record == NULL) {
        call_fail(call, STRONGROOM_NOT_FOUND, "key not found");
    } else {
        call->result.records = copy_record(call_alloc(call, &call->arena, size_of(record)), record);
        call->result.record_count = call_is_ok(call);
    }
}

static void begin_read(struct call *call, struct strongroom_cache *cache,
                       struct strongroom_bytes key, int64_t revision)
{
    struct cache_read *read = call_alloc(call, &call->scratch, sizeof(*read));
    if (read != NULL) {
        *read = (struct cache_read){
            cache, {.key = {call_copy(call, &call->scratch, key), key.size}}, revision};
        cache->references++;
        call->task = read;
        call->cleanup = end_read;
        try_read(call);
    }
}

static struct strongroom_cache *new_cache(struct call *call, struct strongroom_bytes prefix,
                                          int64_t limit)
{
    struct strongroom *client = call->client;
    if (prefix.data == NULL || prefix.size > STRONGROOM_KEY_MAX) {
        call_fail(call, STRONGROOM_INVALID, "prefix is NULL or longer than the maximum key size");
        return NULL;
    }
    struct strongroom_cache *cache = sr_try_alloc(sizeof(*cache) + prefix.size);
    struct call *background = cache == NULL ? NULL : call_new_for(client, call->caller, cache);
    if (background == NULL) {
        sr_free(cache);
        call_fail_no_memory(call);
        return NULL;
    }
    *cache = (struct strongroom_cache){
        .client = client,
        .references = 1,
        .background = background,
        .bytes_max = limit > 0 ? (size_t)limit : DEFAULT_BYTES,
        .prefix = {memcpy(cache + 1, prefix.data, prefix.size), prefix.size}};
    sr_list_init(&cache->readers);
    client->references++;
    background->flags = call->flags;
    background->cleanup = close_cache;
    background->then = load_cache;
    call_finish(background);
    return cache;
}

enum strongroom_code strongroom_cache_open(struct strongroom *client,
                                           struct strongroom_bytes prefix,
                                           struct strongroom_cache **ret_cache,
                                           const struct strongroom_options *options,
                                           const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    *ret_cache = call == NULL ? NULL : new_cache(call, prefix, options->limit);
    if (*ret_cache != NULL) {
        call->is_opening = true;
        begin_read(call, *ret_cache, strongroom_text(""), 0);
    }
    return call_run(client, call, ret);
}

enum strongroom_code strongroom_cache_get(struct strongroom_cache *cache,
                                          struct strongroom_bytes key,
                                          const struct strongroom_options *options,
                                          const struct strongroom_result **ret)
{
    struct strongroom *client = cache == NULL ? NULL : cache->client;
    struct call *call = call_begin(client, &options);
    if (cache == NULL || call == NULL) {
        return call_run(client, call, ret);
    }
    if (key.size == 0 || key.size < cache->prefix.size ||
        memcmp(key.data, cache->prefix.data, cache->prefix.size) != 0) {
        call_fail(call, STRONGROOM_INVALID, "key does not start with the cache's prefix");
    } else {
        begin_read(call, cache, key, options->revision);
    }
    return call_run(client, call, ret);
}

void strongroom_cache_close(struct strongroom_cache *cache)
{
    if (cache != NULL) {
        struct strongroom *client = cache->client;
        client_lock(client);
        call_drop(cache->background);
        release_cache(cache);
        client_unlock(client);
    }
}
