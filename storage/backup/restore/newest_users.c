/* SPDX-License-Identifier: Apache-2.0
 *
 * The users and the policy are in an archive's first chunk. That is within its first group, which
 * the signed manifest authenticates on its own.
 */
#include "storage/backup/restore/newest_users.h"

#include <string.h>

#include "storage/backup/archive.h"
#include "storage/backup/signers.h"
#include "storage/encryption/curves.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/incremental_format.h"
#include "storage/state/auth/users_narrow.h"
#include "storage/state/policy/retention_edit.h"

_Static_assert(SR_SNAPSHOT_CHUNK_BYTES_MAX + 3 * SR_ARCHIVE_BLOCK_BYTES <= SR_ARCHIVE_GROUP_BYTES,
               "a reader needs only the first group for the first chunk");

static int append(void *group, const void *data, size_t size, struct sr_err *err)
{
    (void)err;
    sr_buf_append(group, data, size);
    return SR_OK;
}

static int fetch_first_group(struct sr_target *target, const Strongroom__Manifest *body,
                             struct sr_buf *group, struct sr_err *err)
{
    uint8_t digest[SR_SHA256_BYTES];
    uint64_t size = body->size < SR_ARCHIVE_GROUP_BYTES ? body->size : SR_ARCHIVE_GROUP_BYTES;
    SR_TRY(sr_target_get(target, body->object, 0, size, append, group, err));
    SR_TRY(sr_sha256(sr_buf_bytes(group), digest, err));
    if (body->n_groups == 0 || memcmp(digest, body->groups[0].data, sizeof(digest)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "edited: it does not match its manifest");
    }
    return SR_OK;
}

static int get(void *group, void *data, size_t size, size_t *ret_size, struct sr_err *err)
{
    (void)err;
    *ret_size = size < sr_reader_left(group) ? size : sr_reader_left(group);
    sr_read_copy(group, data, *ret_size);
    return SR_OK;
}

static int copy_users(enum sr_archive_kind kind, struct sr_bytes chunk, struct sr_newest_users *out,
                      struct sr_err *err)
{
    struct sr_snapshot_header full = {0};
    struct sr_incremental_header incremental = {0};
    SR_TRY(kind == SR_ARCHIVE_FULL ? sr_snapshot_header_unpack(chunk, &full, err)
                                   : sr_incremental_header_unpack(chunk, &incremental, err));
    struct sr_bytes users = kind == SR_ARCHIVE_FULL ? full.system_records[SR_SYSTEM_USERS].packed
                                                    : incremental.users_record;
    struct sr_bytes policy = kind == SR_ARCHIVE_FULL ? full.system_records[SR_SYSTEM_POLICY].packed
                                                     : incremental.policy_record;
    sr_buf_append(&out->users, users.data, users.size);
    sr_buf_append(&out->policy, policy.data, policy.size);
    return SR_OK;
}

static int read_users(const struct sr_manifest *manifest, struct sr_reader group,
                      const struct sr_archive_keyring *keyring, struct sr_newest_users *out,
                      struct sr_err *err)
{
    struct sr_archive_source source = {.get = get, .arg = &group};
    struct sr_archive_keys keys = sr_archive_keys_of(keyring);
    SR_AUTO_PTR(sr_archive_reader_close) struct sr_archive_reader *reader = NULL;
    struct sr_snapshot_chunk chunk = {0};
    SR_TRY(sr_archive_reader_open(&source, &keys, &reader, err));
    SR_TRY(sr_manifest_check_header(manifest, sr_archive_reader_header(reader), err));
    SR_TRY(sr_archive_reader_next(reader, &chunk, err));
    return copy_users(sr_archive_reader_header(reader)->kind, chunk.data, out, err);
}

int sr_newest_users_read(const struct sr_manifest *newest, struct sr_target *target,
                         const struct sr_archive_keyring *keys, struct sr_newest_users *out,
                         struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf group = {0};
    SR_TRY_PREFIX(fetch_first_group(target, newest->body, &group, err), err,
                  "read the newest users from %s", newest->body->object);
    SR_TRY_PREFIX(read_users(newest, sr_reader_of(group.data, group.size), keys, out, err), err,
                  "read the newest users from %s", newest->body->object);
    return SR_OK;
}

int sr_newest_users_fetch(const struct sr_plan *plan, struct sr_target *target,
                          const struct sr_archive_keyring *keys, struct sr_newest_users *out,
                          struct sr_err *err)
{
    const Strongroom__Manifest *last = sr_plan_last(plan)->body;
    if (plan->newest->body->index <= last->index && !sr_plan_stops_within(plan) &&
        (plan->until_ms == 0 || last->started_ms <= plan->until_ms)) {
        return SR_OK;
    }
    return sr_newest_users_read(plan->newest, target, keys, out, err);
}

int sr_newest_users_add_holds(const struct sr_plan *plan, const struct sr_subject_source *source,
                              struct sr_targets targets, struct sr_archive_keyring keys,
                              struct sr_newest_users *out, struct sr_err *err)
{
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *successor = NULL;
    SR_AUTO(sr_newest_users_close) struct sr_newest_users own = {0};
    SR_AUTO(sr_newest_users_close) struct sr_newest_users later = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf merged = {0};
    SR_TRY(sr_plan_create_parallel(
        targets, &(struct sr_restore_options){.cluster_id = source->current_id}, &successor, err));
    bool is_promoted = false;
    for (size_t i = 0; !is_promoted && i < successor->full_count; i++) {
        is_promoted = sr_signers_include(successor->full[i], plan->newest->public_key);
    }
    if (!is_promoted) {
        return sr_err_set(err, SR_REJECTED,
                          "its backups do not show a promotion from the restored cluster");
    }
    SR_TRY(sr_newest_users_read(plan->newest, targets.list[0], &keys, &own, err));
    keys.recovery_private = source->key != NULL ? source->key : keys.recovery_private;
    SR_TRY(sr_newest_users_read(successor->newest, targets.list[0], &keys, &later, err));
    SR_TRY(sr_users_narrow(sr_buf_bytes(&own.users), sr_buf_bytes(&later.users), &merged,
                           &(struct sr_users_narrowed){0}, err));
    sr_buf_wipe(&out->users);
    sr_buf_append(&out->users, merged.data, merged.size);
    sr_buf_wipe(&merged);
    struct sr_bytes policy = sr_retention_restore(
        sr_buf_bytes(&later.policy), sr_buf_bytes(&own.policy), true, INT64_MAX, &merged);
    sr_buf_wipe(&out->policy);
    sr_buf_append(&out->policy, policy.data, policy.size);
    return SR_OK;
}

void sr_newest_users_close(struct sr_newest_users *newest)
{
    sr_buf_wipe(&newest->users);
    sr_buf_wipe(&newest->policy);
}
