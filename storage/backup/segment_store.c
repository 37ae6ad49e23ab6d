/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists, downloads, and caches the audit segments at one target. A search of eight years reads
 * thousands of indexes and few segments, so the indexes are downloaded several at a time.
 */
#include "storage/backup/segment_store.h"

#include <stdatomic.h>

#include "base/clock.h"
#include "storage/backup/parallel.h"
#include "storage/backup/subject_keys.h"
#include "storage/target/kinds.h"

#define CONNECTIONS    4
#define WINDOW_INDEXES 8
/* A segment has less than a third of this. A larger index is built again from its segment. */
#define OBJECT_BYTES_MAX ((size_t)16 * 1024 * 1024)
/* A person waits for a search, and another target may respond. So it gives up sooner than a backup.
 */
#define ATTEMPTS_MAX 2
#define TIMEOUT_MS   5000
/* A listing with a gap is repeated after this multiple of its own duration. */
#define RELIST_FACTOR 10
#define REJECTED_MAX  64
/* A listing makes progress with each group of this many segments. A page has several such groups,
 * but a target that merely trickles names does not. */
#define PROGRESS_SEGMENTS 64

struct object {
    struct sr_audit_segment segment; /* zeros: this is unused */
    struct sr_buf plain;
    struct sr_err err; /* its status is that of the download */
};

struct sr_segment_store {
    struct sr_target *connections[CONNECTIONS];
    struct sr_audit_segment_reader listing; /* its queue has the chain, the newest segment first */
    uint64_t relist_ms;                     /* monotonic */
    _Atomic uint64_t progress_ms;           /* see sr_segment_store_progress_ms */
    struct sr_audit_segment rejected[REJECTED_MAX];
    size_t rejected_count;
    struct object segment;
    struct object indexes[WINDOW_INDEXES];
};

static unsigned at_most(unsigned configured, unsigned limit)
{
    return configured != 0 && configured < limit ? configured : limit;
}

int sr_segment_store_open(const struct sr_target_config *config, struct sr_segment_store **ret,
                          struct sr_err *err)
{
    struct sr_target_config settings = *config;
    if (!sr_target_is_local(config->url)) { /* a directory rejects these settings */
        settings.max_attempts = at_most(config->max_attempts, ATTEMPTS_MAX);
        settings.connect_timeout_ms = at_most(config->connect_timeout_ms, TIMEOUT_MS);
        settings.stall_timeout_ms = at_most(config->stall_timeout_ms, TIMEOUT_MS);
    }
    settings.bytes_per_second = (config->bytes_per_second + CONNECTIONS - 1) / CONNECTIONS;
    struct sr_segment_store *store = sr_zalloc(sizeof(*store));
    for (size_t i = 0; i < CONNECTIONS; i++) {
        if (sr_target_open(&settings, &store->connections[i], err) != SR_OK) {
            sr_segment_store_close(store);
            return err->status;
        }
    }
    *ret = store;
    return SR_OK;
}

void sr_segment_store_cancel(struct sr_segment_store *store)
{
    for (size_t i = 0; i < CONNECTIONS; i++) {
        sr_target_cancel(store->connections[i]);
    }
}

static void object_clear(struct object *object)
{
    sr_buf_wipe(&object->plain);
    *object = (struct object){0};
}

static void forget_listing(struct sr_segment_store *store)
{
    sr_audit_segments_close(&store->listing);
    store->listing = (struct sr_audit_segment_reader){0};
}

void sr_segment_store_forget(struct sr_segment_store *store)
{
    forget_listing(store);
    store->rejected_count = 0;
    object_clear(&store->segment);
    for (size_t i = 0; i < WINDOW_INDEXES; i++) {
        object_clear(&store->indexes[i]);
    }
}

void sr_segment_store_close(struct sr_segment_store *store)
{
    if (store == NULL) {
        return;
    }
    sr_segment_store_forget(store);
    for (size_t i = 0; i < CONNECTIONS; i++) {
        sr_target_close(store->connections[i]);
    }
    sr_free(store);
}

/* ---- The listing ---- */

static const struct sr_audit_segment *listed(const struct sr_segment_store *store,
                                             size_t *ret_count)
{
    *ret_count = store->listing.queue.size / sizeof(struct sr_audit_segment);
    return (const void *)store->listing.queue.data;
}

/* Returns the position of the newest segment that starts at or before the entry @number. */
static size_t position_of(const struct sr_segment_store *store, uint64_t number)
{
    size_t high = 0;
    const struct sr_audit_segment *list = listed(store, &high);
    size_t low = 0;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (list[middle].after < number) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

/* Returns false, with the bounds of the gap in @ret, if no listed segment has the entry @number. */
static bool look_up(const struct sr_segment_store *store, const struct sr_segment_scope *scope,
                    uint64_t number, struct sr_audit_segment *ret)
{
    size_t count = 0;
    const struct sr_audit_segment *list = listed(store, &count);
    size_t at = position_of(store, number);
    if (at < count && list[at].last >= number) {
        *ret = list[at];
        return true;
    }
    *ret = (struct sr_audit_segment){.after = at < count ? list[at].last : scope->moved.base.number,
                                     .last = at > 0 ? list[at - 1].after : store->listing.until};
    return false;
}

static void note_progress(void *arg, size_t count)
{
    struct sr_segment_store *store = arg;
    if (count % PROGRESS_SEGMENTS == 0) {
        atomic_store(&store->progress_ms, sr_clock_monotonic_ms());
    }
}

uint64_t sr_segment_store_progress_ms(const struct sr_segment_store *store)
{
    return atomic_load(&store->progress_ms);
}

static int list_segments(struct sr_segment_store *store, const struct sr_segment_scope *scope,
                         struct sr_err *err)
{
    uint64_t started_ms = sr_clock_monotonic_ms();
    forget_listing(store);
    store->listing.targets[0] = store->connections[0];
    store->listing.target_count = 1;
    store->listing.prefix_id = scope->prefix_id;
    store->listing.on_listed = note_progress;
    store->listing.arg = store;
    store->listing.rejected = store->rejected;
    store->listing.rejected_count = store->rejected_count;
    int status =
        sr_audit_segments_find(&store->listing, scope->moved.base.number, &scope->moved.head, err);
    if (status != SR_OK) {
        forget_listing(store); /* it has objects that are not on the chain */
    }
    uint64_t now_ms = sr_clock_monotonic_ms();
    store->relist_ms = now_ms + RELIST_FACTOR * (now_ms - started_ms);
    return status;
}

int sr_segment_store_find(struct sr_segment_store *store, const struct sr_segment_scope *scope,
                          uint64_t number, struct sr_audit_segment *ret, struct sr_err *err)
{
    if (look_up(store, scope, number, ret)) {
        return SR_OK;
    }
    /* The entry was moved after the listing, or its segment may have been copied here since. */
    if (number > store->listing.until || sr_clock_monotonic_ms() >= store->relist_ms) {
        *ret = (struct sr_audit_segment){.after = scope->moved.base.number,
                                         .last = scope->moved.head.number};
        SR_TRY(list_segments(store, scope, err));
    }
    return look_up(store, scope, number, ret)
               ? SR_OK
               : sr_err_set(err, SR_CORRUPT, "%s: their segment is missing, or has the wrong size",
                            sr_target_title(store->connections[0]));
}

bool sr_segment_store_reject(struct sr_segment_store *store, const struct sr_audit_segment *segment)
{
    bool is_new = store->listing.has_alternatives && store->rejected_count < REJECTED_MAX;
    for (size_t i = 0; is_new && i < store->rejected_count; i++) {
        is_new = memcmp(&store->rejected[i], segment, sizeof(*segment)) != 0;
    }
    if (is_new) {
        store->rejected[store->rejected_count++] = *segment;
        forget_listing(store);
    }
    return is_new;
}

/* ---- Downloads ---- */

struct download {
    struct sr_target *target;
    const struct sr_archive_keyring *keys;
    char name[SR_TARGET_NAME_MAX];
    struct sr_buf *plain;
};

static int append_data(void *arg, const void *data, size_t size, struct sr_err *err)
{
    struct sr_buf *file = arg;
    if (file->size + size > OBJECT_BYTES_MAX) {
        return sr_err_set(err, SR_CORRUPT, "the object is too large");
    }
    sr_buf_append(file, data, size);
    return SR_OK;
}

static int download_version(void *arg, struct sr_err *err)
{
    struct download *download = arg;
    sr_buf_wipe(download->plain);
    SR_TRY(
        sr_target_get(download->target, download->name, 0, 0, append_data, download->plain, err));
    SR_TRY_PREFIX(sr_object_open(download->name, SR_OBJECT_ANY_SIGNER, download->keys,
                                 download->plain, NULL, err),
                  err, "%s/%s", sr_target_title(download->target), download->name);
    return SR_OK;
}

static void download_object(struct sr_target *target, const struct sr_archive_keyring *keys,
                            bool is_index, struct object *object)
{
    struct download download = {.target = target, .keys = keys, .plain = &object->plain};
    (is_index ? sr_audit_segment_index_name : sr_audit_segment_name)(&object->segment,
                                                                     download.name);
    object->err.status = sr_target_try_versions(target, download.name, SR_CURRENT_FIRST,
                                                download_version, &download, &object->err);
}

static bool holds(const struct object *object, const struct sr_audit_segment *segment)
{
    return memcmp(&object->segment, segment, sizeof(*segment)) == 0;
}

/* A failure is not kept, so that a later search tries again. */
static int take_content(struct object *object, struct sr_bytes *ret, struct sr_err *err)
{
    if (object->err.status != SR_OK) {
        *err = object->err;
        object_clear(object);
        return err->status;
    }
    *ret = sr_buf_bytes(&object->plain);
    return SR_OK;
}

int sr_segment_store_blocks(struct sr_segment_store *store, const struct sr_segment_scope *scope,
                            const struct sr_audit_segment *segment, struct sr_bytes *ret,
                            struct sr_err *err)
{
    if (!holds(&store->segment, segment)) {
        store->segment.segment = *segment;
        download_object(store->connections[0], &scope->keys, false, &store->segment);
    }
    return take_content(&store->segment, ret, err);
}

struct window {
    const struct sr_archive_keyring *keys;
    struct object *indexes;
};

static int download_index(void *arg, struct sr_target *target, size_t at, struct sr_err *err)
{
    const struct window *window = arg;
    struct object *index = &window->indexes[at];
    download_object(target, window->keys, true, index);
    *err = index->err;
    /* After an outage, the remaining downloads would only wait too. */
    return sr_target_is_outage(index->err.status) ? index->err.status : SR_OK;
}

static void download_window(struct sr_segment_store *store, const struct sr_segment_scope *scope,
                            const struct sr_audit_segment *first, bool is_backward)
{
    size_t count = 0;
    const struct sr_audit_segment *list = listed(store, &count);
    size_t at = position_of(store, first->last);
    size_t size = is_backward ? count - at : at + 1;
    size = size < WINDOW_INDEXES ? size : WINDOW_INDEXES;
    for (size_t i = 0; i < WINDOW_INDEXES; i++) {
        object_clear(&store->indexes[i]);
    }
    for (size_t i = 0; i < size; i++) {
        store->indexes[i].segment = list[is_backward ? at + i : at - i];
    }
    struct window window = {&scope->keys, store->indexes};
    const struct sr_parallel parallel = {
        .targets = {store->connections, CONNECTIONS}, .call = download_index, .arg = &window};
    size_t failed = size;
    (void)sr_parallel_run(&parallel, size, &failed, &(struct sr_err){0});
    for (size_t i = failed + 1; i < size; i++) {
        object_clear(&store->indexes[i]); /* its download may not have started */
    }
}

int sr_segment_store_index(struct sr_segment_store *store, const struct sr_segment_scope *scope,
                           const struct sr_audit_segment *segment, bool is_backward,
                           struct sr_bytes *ret, struct sr_err *err)
{
    for (size_t i = 0; i < WINDOW_INDEXES; i++) {
        if (holds(&store->indexes[i], segment)) {
            return take_content(&store->indexes[i], ret, err);
        }
    }
    download_window(store, scope, segment, is_backward);
    return take_content(&store->indexes[0], ret, err);
}
