/* SPDX-License-Identifier: Apache-2.0
 *
 * Moves old audit blocks to the backup targets, and deletes them there when they expire.
 *
 * The leader moves a segment as soon as its audit log is too large. Any other member does so if its
 * own log has been too large for half of claim_timeout without a move.
 */
#include "node/backup/audit/audit_mover.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/duration.h"
#include "base/log.h"
#include "node/backup/audit/segment_key.h"
#include "node/backup/takeover/fence.h"
#include "proto/command.h"
#include "storage/audit/checkpoint.h"
#include "storage/backup/subject_keys.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/state/audit/audit.h"

#define MS_NS UINT64_C(1000000)

/* Blocks are moved while the log exceeds this percentage of its budget. */
#define MOVE_ABOVE_PERCENT 75
/* A segment is this fraction of the budget, within the limits below. */
#define SEGMENT_DIVISOR   8
#define SEGMENT_BYTES_MIN ((size_t)16 * 1024)
#define SEGMENT_BYTES_MAX ((size_t)4 * 1024 * 1024)
#define DELETE_BATCH      256
#define DELETE_RETRY_MS   UINT64_C(600000)

int sr_audit_mover_open(struct sr_audit_mover *mover, const struct sr_backup_context *context,
                        struct sr_err *err)
{
    const struct sr_config_backup *config = context->config;
    mover->context = context;
    mover->entries = sr_moved_entries_new(config);
    for (unsigned i = 0; i < config->targets_count; i++) {
        struct sr_mover_target *to = &mover->targets[i];
        SR_TRY(sr_backup_open_target(context, &config->targets[i], &to->target, &to->keys, err));
    }
    return SR_OK;
}

void sr_audit_mover_cancel(struct sr_audit_mover *mover)
{
    sr_moved_entries_cancel(mover->entries);
    for (size_t i = 0; i < SR_BACKUP_TARGETS_MAX && mover->targets[i].target != NULL; i++) {
        sr_target_cancel(mover->targets[i].target);
        if (mover->targets[i].keys != NULL) {
            sr_target_cancel(mover->targets[i].keys);
        }
    }
}

void sr_audit_mover_close(struct sr_audit_mover *mover)
{
    sr_moved_entries_free(SR_TAKE(mover->entries));
    sr_audit_expiry_close(&mover->expiry);
    for (size_t i = 0; i < SR_BACKUP_TARGETS_MAX; i++) {
        sr_target_close(mover->targets[i].target);
        sr_target_close(mover->targets[i].keys);
        mover->targets[i].target = mover->targets[i].keys = NULL;
    }
}

/* ---- Moving ---- */

struct move {
    const Strongroom__BackupCatalog *catalog;
    struct sr_backup_secret *secret; /* with the wrapping key of this segment */
    struct sr_audit_span span;
    struct sr_buf blocks;
    struct sr_buf index;
    uint8_t index_hash[SR_AUDIT_HASH_BYTES];
    uint64_t newest_ms;
};

static void move_close(struct move *move)
{
    sr_backup_secret_free(move->secret);
    sr_buf_wipe(&move->blocks);
    sr_buf_wipe(&move->index);
}

/* Finds the last audit entry that is backed up at every target. SR_REJECTED: a target is missing
 * from this member's configuration. */
static int find_backed_up(const struct sr_config_backup *config,
                          const Strongroom__BackupCatalog *catalog, uint64_t *ret,
                          struct sr_err *err)
{
    *ret = config->targets_count > 0 ? UINT64_MAX : 0;
    for (unsigned i = 0; i < config->targets_count; i++) {
        uint64_t backed_up = sr_backup_audit_until(catalog, config->targets[i].name,
                                                   config->incremental_interval_ms > 0);
        *ret = backed_up < *ret ? backed_up : *ret;
    }
    for (size_t i = 0; i < catalog->n_chain; i++) {
        bool is_configured = false;
        for (unsigned k = 0; k < config->targets_count; k++) {
            is_configured |= strcmp(config->targets[k].name, catalog->chain[i]->target) == 0;
        }
        if (!is_configured) {
            return sr_err_set(err, SR_REJECTED,
                              "target %s is not in this node's configuration: add it, or run "
                              "`strongroom backup remove-target`",
                              catalog->chain[i]->target);
        }
    }
    return SR_OK;
}

static void keep_newest(void *arg, const struct sr_audit_entry *entry)
{
    uint64_t *newest_ms = arg;
    *newest_ms = entry->time_ms > *newest_ms ? entry->time_ms : *newest_ms;
}

static int read_blocks(struct sr_view *view, uint64_t until, size_t bytes, struct move *move,
                       struct sr_err *err)
{
    SR_AUTO(sr_audit_cursor_close) struct sr_audit_cursor cursor = sr_audit_cursor_of(view, NULL);
    struct sr_audit_block block;
    sr_buf_reserve(&move->blocks, bytes + SR_AUDIT_BLOCK_BYTES_MAX + sizeof(uint32_t));
    for (size_t i = 0; i < SR_AUDIT_PRUNE_BLOCKS_MAX && move->blocks.size < bytes; i++) {
        if (cursor.at.number >= until || cursor.at.number >= cursor.span.head.number) {
            return sr_err_set(err, SR_AGAIN, "the oldest entries are not backed up yet");
        }
        SR_TRY(sr_audit_next(&cursor, &block, err));
        sr_audit_block_pack(&block, &move->blocks);
        SR_TRY(sr_audit_block_each(&block, keep_newest, &move->newest_ms, err));
    }
    move->span = (struct sr_audit_span){cursor.span.base, cursor.at};
    return SR_OK;
}

/* Read and index the oldest blocks. SR_AGAIN: those up to the entry @until do not fill a segment.
 */
static int read_segment(struct sr_store *store, uint64_t until, struct move *move,
                        struct sr_err *err)
{
    size_t bytes =
        (size_t)sr_gauge_read(&sr_store_metrics(store)->audit_budget_bytes) / SEGMENT_DIVISOR;
    bytes = bytes < SEGMENT_BYTES_MIN ? SEGMENT_BYTES_MIN : bytes;
    bytes = bytes > SEGMENT_BYTES_MAX ? SEGMENT_BYTES_MAX : bytes;
    SR_SHARED const Strongroom__V1__AuditState *state = sr_store_audit(store);
    struct sr_view *view = NULL;
    SR_TRY(sr_view_open(store, &view, err));
    int status = read_blocks(view, until, bytes, move, err);
    sr_view_close(view);
    SR_TRY(sr_store_fail_if_corrupt(store, status, err));
    if (sr_store_audit_moved(store).head.number != move->span.base.number ||
        state->epoch != sr_store_audit_epoch(store)) {
        return sr_err_set(err, SR_AGAIN, "the audit state changed concurrently");
    }
    struct sr_reader previous = sr_reader_of(state->index_hash.data, state->index_hash.len);
    sr_read_copy(&previous, move->index_hash, sizeof(move->index_hash));
    return sr_audit_segment_index_build(sr_buf_bytes(&move->blocks), move->index_hash, &move->index,
                                        err);
}

/* Encrypts the blocks under the name of @segment, and sets its size. */
static int encrypt_segment(const struct move *move, const struct sr_archive_keyring *ring,
                           struct sr_audit_segment *segment, struct sr_buf *file,
                           struct sr_err *err)
{
    char name[SR_TARGET_NAME_MAX];
    sr_buf_reserve(file, move->blocks.size + SR_ARCHIVE_WRAPPED_BYTES_MAX);
    /* The signed name contains the size, so the first pass only measures it. */
    for (int pass = 0; pass < 2; pass++) {
        segment->size = file->size;
        sr_audit_segment_name(segment, name);
        sr_buf_clear(file);
        sr_buf_append(file, move->blocks.data, move->blocks.size);
        SR_TRY(sr_object_encrypt(name, ring, move->catalog, file, err));
    }
    sr_check(file->size == segment->size);
    return SR_OK;
}

/* What the objects of one upload share. */
struct destination {
    struct sr_target *target;
    const struct sr_target_put_options *options;
    const struct sr_archive_keyring *ring;
    const char *fingerprint;
};

/* Whether @name already has the plaintext @content, and is locked if it should be. */
static bool is_stored(const struct destination *to, const char *name, const struct sr_buf *content)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf file = {0};
    struct sr_target_object object;
    struct sr_err ignored = {0};
    return sr_target_head(to->target, name, &object, &ignored) == SR_OK &&
           (to->options->retain_until_ms == 0 || object.retain_until_ms > sr_clock_wall_ms()) &&
           sr_object_get(to->target, name, to->fingerprint, to->ring, &file, &ignored) == SR_OK &&
           sr_bytes_equal(sr_buf_bytes(&file), sr_buf_bytes(content));
}

/* Uploads @file, which is the encrypted @content, and reads it back into @file. An interrupted move
 * may have left the object, and a bucket without versions does not replace it while it is locked.
 * Unless that object were accepted, no entry could be moved until its lock expires. */
static int store_object(const struct destination *to, const char *name,
                        const struct sr_buf *content, struct sr_buf *file, struct sr_err *err)
{
    int status = sr_target_put_bytes(to->target, name, file->data, file->size, to->options, err);
    if (status == SR_REJECTED && is_stored(to, name, content)) {
        return SR_OK;
    }
    SR_TRY(status);
    return sr_object_get(to->target, name, to->fingerprint, to->ring, file, err);
}

/* Upload the segment and its index to the target at @index. Then download and verify each. */
static int upload(struct sr_audit_mover *mover, unsigned index, const struct move *move,
                  struct sr_err *err)
{
    const struct sr_backup_context *context = mover->context;
    const struct sr_config_target *config = &context->config->targets[index];
    struct sr_mover_target *to = &mover->targets[index];
    const struct sr_archive_keyring ring = sr_backup_keyring(context, move->secret);
    struct sr_audit_segment segment = {
        .prefix_id = sr_backup_prefix_id(move->catalog, config->name, context->cluster_id),
        .last = move->span.head.number,
        .last_hash = sr_get_u64(move->span.head.hash),
        .after = move->span.base.number,
        .after_hash = sr_get_u64(move->span.base.hash),
        .size = to->uploaded.size};
    struct sr_target_put_options options = {.replace = true};
    char name[SR_TARGET_NAME_MAX];
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
    SR_AUTO(sr_buf_wipe) struct sr_buf file = {0};
    if (config->settings.object_lock_mode != SR_TARGET_LOCK_NONE) {
        options.retain_until_ms = sr_clock_wall_ms() + config->object_lock_days * SR_DAY_MS;
    }
    sr_audit_segment_name(&segment, name);
    sr_fingerprint(move->secret->public_key, fingerprint);
    /* A retry must not add a version, which the bucket may keep for the audit retention. */
    if (memcmp(&to->uploaded, &segment, sizeof(segment)) == 0 &&
        sr_object_get(to->target, name, fingerprint, &ring, &file, err) == SR_OK) {
        return SR_OK;
    }
    to->uploaded = (struct sr_audit_segment){0};
    if (!to->probed) {
        SR_TRY(sr_target_probe(to->target, false, err));
        to->probed = true;
    }
    SR_TRY(encrypt_segment(move, &ring, &segment, &file, err));
    sr_audit_segment_name(&segment, name);
    const struct destination destination = {to->target, &options, &ring, fingerprint};
    SR_TRY(store_object(&destination, name, &move->blocks, &file, err));
    sr_audit_segment_index_name(&segment, name);
    sr_buf_clear(&file);
    sr_buf_append(&file, move->index.data, move->index.size);
    SR_TRY(sr_object_encrypt(name, &ring, move->catalog, &file, err));
    SR_TRY(store_object(&destination, name, &move->index, &file, err));
    to->uploaded = segment;
    return SR_OK;
}

static int propose(const struct sr_backup_context *context, const struct move *move,
                   struct sr_err *err)
{
    Strongroom__V1__AuditPrune moved = STRONGROOM__V1__AUDIT_PRUNE__INIT;
    SR_AUTO(sr_buf_close) struct sr_buf prune_record = {0};
    SR_TRY(sr_audit_prune_record_sign(&move->span.head, move->secret->signing_seed, &prune_record,
                                      err));
    moved.prune_record = (ProtobufCBinaryData){prune_record.size, prune_record.data};
    moved.newest_ms = move->newest_ms;
    moved.index_hash =
        (ProtobufCBinaryData){sizeof(move->index_hash), sr_unconst(move->index_hash)};
    Strongroom__V1__AuditChange change = SR_AUDIT_CHANGE(MOVE, move, &moved);
    enum sr_api_error error = context->env.audit(context->env.arg, &change);
    return error == SR_API_NONE ? SR_OK : sr_err_set(err, SR_AGAIN, "%s", sr_api_error_text(error));
}

static int move_segment(struct sr_audit_mover *mover, const Strongroom__BackupCatalog *catalog,
                        struct sr_err *err)
{
    const struct sr_backup_context *context = mover->context;
    SR_AUTO(move_close) struct move move = {.catalog = catalog};
    uint64_t until = 0;
    SR_TRY(find_backed_up(context->config, catalog, &until, err));
    SR_TRY(read_segment(context->store, until, &move, err));
    SR_TRY(sr_segment_key_get(context, move.span.head.number, &move.secret, err));
    for (unsigned i = 0; i < context->config->targets_count; i++) {
        SR_TRY(upload(mover, i, &move, err));
    }
    SR_TRY(propose(context, &move, err));
    if (sr_store_audit_span(context->store).base.number == move.span.head.number) {
        mover->base = move.span.head.number;
        sr_log(SR_LOG_INFO, "audit", "audit entries moved to the backup targets",
               "first=%" PRIu64 " last=%" PRIu64, move.span.base.number + 1, move.span.head.number);
    }
    return SR_OK;
}

static void move_if_due(struct sr_audit_mover *mover, const Strongroom__BackupCatalog *catalog)
{
    const struct sr_backup_context *context = mover->context;
    const struct sr_store_metrics *metrics = sr_store_metrics(context->store);
    int64_t bytes = sr_gauge_read(&metrics->audit_bytes);
    uint64_t base = sr_store_audit_span(context->store).base.number;
    uint64_t wait_ns = context->config->claim_timeout_ms * MS_NS / 2;
    struct sr_err err = {0};
    if (bytes <= sr_gauge_read(&metrics->audit_budget_bytes) / 100 * MOVE_ABOVE_PERCENT) {
        mover->move_ns = 0;
        return;
    }
    if (mover->move_ns == 0 || base != mover->base) {
        bool is_leader = context->env.rank(context->env.arg) == SR_RANK_LEADER;
        mover->move_ns = sr_clock_monotonic_ns() + (is_leader ? 0 : wait_ns);
        mover->base = base;
    }
    /* After a move, wait for the flush that shows the new size, but not forever. */
    if (sr_clock_monotonic_ns() < mover->move_ns + (bytes == mover->moved_bytes ? wait_ns : 0)) {
        return;
    }
    int status = move_segment(mover, catalog, &err);
    mover->moved_bytes = status == SR_OK ? bytes : 0;
    mover->move_ns = sr_clock_monotonic_ns() + (status == SR_OK ? 0 : wait_ns);
    if (status != SR_OK && status != SR_CLOSED) {
        sr_log(SR_LOG_WARN, "audit", "failed to move audit entries to the backup targets; retrying",
               "reason=\"%s\"", err.text);
    }
}

/* ---- Expiring ---- */

struct expiry_source {
    struct sr_moved_source base;
    struct sr_audit_mover *mover;
    bool was_used;
};

static void take_step(struct sr_moved_source *base, const struct sr_audit_step_request *request,
                      struct sr_audit_step *ret)
{
    struct expiry_source *source = (struct expiry_source *)base;
    const struct sr_backup_context *context = source->mover->context;
    SR_AUTO(sr_moved_state_close) struct sr_moved_state state;
    sr_moved_state_get(context->store, context->cluster_id, &state);
    sr_moved_entries_step(source->mover->entries, &state, request, ret);
    source->was_used = true;
}

static void propose_change(void *arg, const Strongroom__V1__AuditChange *change)
{
    const struct sr_backup_context *context = ((struct sr_audit_mover *)arg)->context;
    (void)context->env.audit(context->env.arg, change);
}

/* The controller does this for the entries in the database (node/cluster/audit.h). A standby takes
 * part too, because it may be the only second member. */
static void propose_expiry(struct sr_audit_mover *mover, const Strongroom__V1__AuditState *state)
{
    const struct sr_backup_context *context = mover->context;
    struct expiry_source source = {.base = {take_step}, .mover = mover};
    const struct sr_audit_expiry_options options = {.store = context->store,
                                                    .backup = context->config,
                                                    .moved = &source.base,
                                                    .member_id = context->member_id,
                                                    .propose = propose_change,
                                                    .arg = mover};
    if (state->n_moved == 0) {
        sr_audit_expiry_close(&mover->expiry);
    } else {
        sr_audit_expiry_step(&mover->expiry, &options);
    }
    if (!source.was_used) {
        sr_moved_entries_forget(mover->entries);
    }
}

/* ---- Deleting ---- */

struct expired {
    uint64_t until;
    struct sr_audit_segment segments[DELETE_BATCH];
    size_t count;
};

/* Segments are listed in the order of their last entries. */
static int add_expired(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct expired *expired = arg;
    struct sr_audit_segment segment;
    (void)err;
    if (!sr_audit_segment_parse(object->name, &segment)) {
        return SR_OK;
    }
    if (segment.last > expired->until || expired->count == DELETE_BATCH) {
        return SR_LIMIT;
    }
    expired->segments[expired->count++] = segment;
    return SR_OK;
}

/* SR_EXISTS: the object is locked. That is usual, since its lock is renewed until its entries
 * expire. */
static int delete_unlocked(struct sr_target *target, const char *name, struct sr_err *err)
{
    struct sr_target_object object;
    int status = sr_target_remove(target, name, err);
    if (status == SR_REJECTED &&
        sr_target_head(target, name, &object, &(struct sr_err){0}) == SR_OK &&
        object.retain_until_ms > sr_clock_wall_ms()) {
        return sr_err_set(err, SR_EXISTS, "%s is still locked", name);
    }
    return status == SR_NOT_FOUND ? SR_OK : status; /* already deleted by another member */
}

int sr_audit_delete_segments(struct sr_target *target, uint64_t prefix_id, uint64_t until,
                             bool *ret_done, struct sr_err *err)
{
    struct expired expired = {.until = until};
    char name[SR_TARGET_NAME_MAX];
    (void)snprintf(name, sizeof(name), SR_AUDIT_SEGMENT_PREFIX "%016" PRIx64 "/", prefix_id);
    *ret_done = false;
    int status = sr_target_list(target, name, add_expired, &expired, err);
    SR_TRY(status == SR_LIMIT ? SR_OK : status);
    for (size_t i = 0; i < expired.count; i++) {
        sr_audit_segment_index_name(&expired.segments[i], name); /* first, or it could be left */
        SR_TRY(delete_unlocked(target, name, err));
        sr_audit_segment_name(&expired.segments[i], name);
        SR_TRY(delete_unlocked(target, name, err));
    }
    *ret_done = expired.count < DELETE_BATCH;
    return SR_OK;
}

uint64_t sr_audit_expired_until(const Strongroom__BackupCatalog *catalog, const char *target)
{
    uint64_t until = 0;
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *chain = catalog->chain[i];
        if (strcmp(chain->target, target) == 0 && chain->audit_expired > until) {
            until = chain->audit_expired;
        }
    }
    return until;
}

/* Delete one batch of this cluster's expired segments. */
static void delete_expired(struct sr_audit_mover *mover, unsigned index,
                           const Strongroom__BackupCatalog *catalog)
{
    const char *target = mover->context->config->targets[index].name;
    struct sr_mover_target *at = &mover->targets[index];
    struct sr_err err = {0};
    bool is_done = false;
    uint64_t until = sr_audit_expired_until(catalog, target);
    /* The first backup determines which prefix belongs to this cluster (prefix.h). */
    if (until <= at->deleted_until || sr_clock_monotonic_ns() < at->delete_ns ||
        sr_backup_newest(catalog, target, false) == NULL) {
        return;
    }
    int status = sr_audit_delete_segments(
        at->target, sr_backup_prefix_id(catalog, target, mover->context->cluster_id), until,
        &is_done, &err);
    if (is_done) {
        at->deleted_until = until;
    } else if (status == SR_EXISTS) {
        at->delete_ns = sr_clock_monotonic_ns() + DELETE_RETRY_MS * MS_NS;
    } else if (status != SR_OK && status != SR_CLOSED) {
        at->delete_ns = sr_clock_monotonic_ns() + DELETE_RETRY_MS * MS_NS;
        sr_log(SR_LOG_WARN, "audit", "failed to delete expired audit entries at a target; retrying",
               "target=%s reason=\"%s\"", target, err.text);
    }
}

void sr_audit_mover_step(struct sr_audit_mover *mover)
{
    const struct sr_backup_context *context = mover->context;
    if (sr_store_audit_epoch(context->store) == 0) {
        return;
    }
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    SR_SHARED const Strongroom__V1__AuditState *state = sr_store_audit(context->store);
    bool is_active = context->env.rank(context->env.arg) != SR_RANK_NONE;
    if (is_active && state->policy->enabled) {
        sr_segment_key_adopt(context);
        move_if_due(mover, catalog);
    }
    propose_expiry(mover, state);
    for (unsigned i = 0; i < context->config->targets_count; i++) {
        if (is_active) {
            delete_expired(mover, i, catalog);
        }
        sr_segment_check_step(&mover->targets[i].check, context, catalog,
                              context->config->targets[i].name, mover->targets[i].target);
    }
}
