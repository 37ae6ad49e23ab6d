/* SPDX-License-Identifier: Apache-2.0
 *
 * The catalog shows what a target had before the takeover. The predecessor may have run for longer
 * and pruned those backups, or the policy may have moved the target. Incremental backups would then
 * count as complete, although nothing could restore them.
 *
 * Reading every manifest would take minutes. So this checks the first and the last backup, and that
 * the predecessor had no reason to delete any in between.
 */
#include "node/backup/takeover/continuation.h"

#include "node/backup/prefix.h"
#include "proto/message.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/snapshot/incremental.h"

static int check_backup(struct sr_target *target, uint64_t cluster_id,
                        const Strongroom__ManifestDigest *digest, struct sr_err *err)
{
    struct sr_object_parts parts = {.cluster_id = cluster_id,
                                    .kind = (enum sr_archive_kind)digest->kind,
                                    .sequence = digest->sequence,
                                    .revision = digest->revision};
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    struct sr_target_object archive;
    SR_TRY(sr_prefix_read_manifest(target, &parts, NULL, &manifest, err));
    if (manifest == NULL ||
        !sr_bytes_equal((struct sr_bytes){manifest->sha256, SR_MANIFEST_HASH_BYTES},
                        sr_bytes_from(digest->sha256))) {
        return sr_err_set(err, SR_CORRUPT, "its last %s backup is unreadable, or was replaced",
                          sr_archive_kind_text(parts.kind));
    }
    SR_TRY(sr_target_head(target, manifest->body->object, &archive, err));
    return sr_manifest_check_size(manifest, archive.size, err);
}

struct later_backups {
    uint64_t after_sequence;
    int64_t from_revision; /* of the full backup, before which nothing is needed */
    size_t count;
};

/* Incremental backups are deleted once two consolidated ones contain them. If this cluster knows
 * neither of the two, a restore does not trust them, and would have a gap. */
static int count_consolidated(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct later_backups *later = arg;
    struct sr_object_parts parts;
    if (sr_object_parse(object->name, &parts) && parts.type == SR_OBJECT_MANIFEST &&
        parts.sequence > later->after_sequence && parts.revision >= later->from_revision) {
        later->count++;
    }
    return later->count < 2
               ? SR_OK
               : sr_err_set(err, SR_NOT_FOUND, "later consolidated backups have replaced them");
}

int sr_continuation_check_target(struct sr_target *target,
                                 const Strongroom__PredecessorBackups *predecessor,
                                 struct sr_err *err)
{
    SR_TRY(check_backup(target, predecessor->cluster_id, predecessor->full, err));
    if (predecessor->incremental == NULL) {
        return SR_OK;
    }
    SR_TRY(check_backup(target, predecessor->cluster_id, predecessor->incremental, err));
    struct later_backups later = {.after_sequence = predecessor->consolidated_sequence,
                                  .from_revision = predecessor->full->revision};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(predecessor->cluster_id, SR_ARCHIVE_CONSOLIDATED, prefix);
    return sr_target_list(target, prefix, count_consolidated, &later, err);
}

int sr_continuation_check_store(struct sr_store *store,
                                const Strongroom__PredecessorBackups *predecessor,
                                struct sr_err *err)
{
    struct sr_incremental_bounds bounds = {.since = predecessor->revision,
                                           .audit_since = predecessor->audit_until,
                                           .allows_empty = true};
    struct sr_incremental_reader *reader = NULL;
    struct sr_audit_span audit = sr_store_audit_span(store);
    if (predecessor->audit_until < audit.base.number ||
        predecessor->audit_until > audit.head.number) {
        return sr_err_set(err, SR_REJECTED,
                          "the audit entries in the database do not continue them");
    }
    SR_TRY(sr_incremental_reader_open(store, bounds, &reader, err));
    sr_incremental_reader_close(reader);
    return SR_OK;
}
