/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines which cluster owns the objects at a target: for a manifest by its signature, and for
 * an archive without a manifest by the key that encrypted it.
 */
#include "node/backup/prefix.h"

#include <string.h>

#include "base/alloc.h"
#include "proto/message.h"
#include "storage/encryption/signed.h"

/* ---- Single backups ---- */

int sr_prefix_read_manifest(struct sr_target *target, const struct sr_object_parts *parts,
                            const char *target_name, struct sr_manifest **ret, struct sr_err *err)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    SR_AUTO_PTR(sr_free) uint8_t *data = NULL;
    size_t size = 0;
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_MANIFEST, name);
    const struct sr_manifest_expect expect = {
        .name = name, .cluster_id = parts->cluster_id, .target = target_name};
    *ret = NULL;
    int status = sr_target_get_bytes(target, name, SR_SIGNED_BYTES_MAX, &data, &size, err);
    if (status != SR_OK) {
        /* An object that cannot be downloaded may be intact, so it does not count as corrupt. */
        return status == SR_REJECTED || status == SR_LIMIT || status == SR_IO ? SR_OK : status;
    }
    status = sr_manifest_open((struct sr_bytes){data, size}, &expect, ret, err);
    return status == SR_CORRUPT ? status : SR_OK;
}

int sr_prefix_read_own(struct sr_target *target, const struct sr_object_parts *parts,
                       const Strongroom__BackupCatalog *catalog, const char *target_name,
                       struct sr_manifest **ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    int status = sr_prefix_read_manifest(target, parts, target_name, &manifest, err);
    *ret = NULL;
    if (manifest != NULL &&
        (catalog == NULL || sr_backup_is_own_signer(catalog, manifest->public_key))) {
        *ret = SR_TAKE(manifest);
    }
    /* A corrupt manifest shows no signer, so it counts as foreign. */
    return status == SR_CORRUPT ? SR_OK : status;
}

int sr_prefix_find_signer(struct sr_target *target, const struct sr_object_parts *parts,
                          const Strongroom__BackupCatalog *catalog, const char *target_name,
                          enum sr_signer *ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    int status = sr_prefix_read_own(target, parts, catalog, target_name, &manifest, err);
    *ret = status == SR_NOT_FOUND ? SR_SIGNER_NONE
           : manifest != NULL     ? SR_SIGNER_SELF
                                  : SR_SIGNER_FOREIGN;
    return status == SR_NOT_FOUND ? SR_OK : status;
}

struct head {
    uint8_t data[SR_ARCHIVE_HEAD_BYTES];
    size_t size;
};

static int append_head(void *arg, const void *data, size_t size, struct sr_err *err)
{
    struct head *head = arg;
    if (size > sizeof(head->data) - head->size) {
        return sr_err_set(err, SR_LIMIT, "received more bytes than requested");
    }
    memcpy(head->data + head->size, data, size);
    head->size += size;
    return SR_OK;
}

bool sr_prefix_is_own_archive(struct sr_target *target, const struct sr_object_parts *parts,
                              const Strongroom__BackupCatalog *catalog)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    struct sr_err ignored = {0};
    struct head head = {0};
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_ARCHIVE, name);
    int status = sr_target_get(target, name, 0, sizeof(head.data), append_head, &head, &ignored);
    return status == SR_OK &&
           sr_backup_is_own_archive(catalog, (struct sr_bytes){head.data, head.size});
}

/* ---- Restore test results ---- */

#define TESTERS_MAX (1 + SR_BACKUP_RETIRED_KEYS_MAX + SR_RECOVERY_KEYS_MAX)

/* Lists the keys that may sign results: the cluster's current and retired keys, and its recovery
 * keys. */
static size_t list_tester_keys(const Strongroom__BackupCatalog *catalog,
                               const struct sr_backup_context *context,
                               uint8_t keys[TESTERS_MAX][SR_SIGNING_BYTES])
{
    size_t count = 0;
    memcpy(keys[count++], catalog->public_key.data, SR_SIGNING_BYTES);
    for (size_t i = 0; i < catalog->n_retired_keys; i++) {
        memcpy(keys[count++], catalog->retired_keys[i]->public_key.data, SR_SIGNING_BYTES);
    }
    for (size_t i = 0; i < context->recovery_count; i++) {
        memcpy(keys[count++], context->recovery[i].signing_key, SR_SIGNING_BYTES);
    }
    return count;
}

bool sr_prefix_is_own_test_result(struct sr_target *target, const struct sr_object_parts *parts,
                                  const Strongroom__BackupCatalog *catalog,
                                  const struct sr_backup_context *context)
{
    uint8_t keys[TESTERS_MAX][SR_SIGNING_BYTES];
    char name[SR_OBJECT_NAME_BYTES_MAX];
    Strongroom__RestoreTestResult *result = NULL;
    struct sr_err ignored = {0};
    SR_AUTO_PTR(sr_free) uint8_t *data = NULL;
    size_t size = 0;
    size_t count = list_tester_keys(catalog, context, keys);
    sr_test_result_name(parts->cluster_id, parts->sequence, name);
    bool is_own =
        sr_target_get_bytes(target, name, SR_SIGNED_BYTES_MAX, &data, &size, &ignored) == SR_OK &&
        sr_test_result_open((struct sr_bytes){data, size}, parts->cluster_id, keys, count, &result,
                            &ignored) == SR_OK;
    sr_message_free(result);
    return is_own;
}

/* ---- Scanning a prefix ---- */

#define SCANNED_MAX 1024

struct scan {
    struct sr_prefix_contents *found;
    struct sr_object_parts last;
    struct sr_object_parts list[SCANNED_MAX]; /* the newest manifests, as a ring */
    size_t count;
};

static int scan_object(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct scan *scan = arg;
    struct sr_object_parts parts;
    (void)err;
    if (sr_object_parse(object->name, &parts)) {
        scan->found->highest =
            parts.sequence > scan->found->highest ? parts.sequence : scan->found->highest;
        scan->last = parts;
        if (parts.type == SR_OBJECT_MANIFEST) {
            scan->list[scan->count++ % SCANNED_MAX] = parts;
        }
    }
    return SR_OK;
}

/* Checks whether the newest incremental backup at @prefix_id is foreign. Incremental backups can
 * outlive their full backups. */
static int check_incremental_owner(struct sr_target *target, uint64_t prefix_id,
                                   const Strongroom__BackupCatalog *catalog, bool *ret_foreign,
                                   struct sr_err *err)
{
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    struct sr_prefix_contents found = {0};
    SR_AUTO_PTR(sr_free) struct scan *scan = sr_zalloc(sizeof(*scan));
    scan->found = &found;
    sr_object_prefix(prefix_id, SR_ARCHIVE_INCREMENTAL, prefix);
    SR_TRY(sr_target_list(target, prefix, scan_object, scan, err));
    if (scan->count > 0) {
        enum sr_signer signer = SR_SIGNER_NONE;
        SR_TRY(sr_prefix_find_signer(target, &scan->list[(scan->count - 1) % SCANNED_MAX], catalog,
                                     NULL, &signer, err));
        *ret_foreign = signer == SR_SIGNER_FOREIGN;
    }
    return SR_OK;
}

/* Checks the full backups. Incremental ones have the same owner, and are checked only if there is
 * no full one. */
int sr_prefix_scan(struct sr_target *target, uint64_t prefix_id, enum sr_archive_kind kind,
                   const Strongroom__BackupCatalog *catalog, struct sr_prefix_contents *ret,
                   struct sr_err *err)
{
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    SR_AUTO_PTR(sr_free) struct scan *scan = sr_zalloc(sizeof(*scan));
    *ret = (struct sr_prefix_contents){0};
    scan->found = ret;
    sr_object_prefix(prefix_id, kind, prefix);
    SR_TRY(sr_target_list(target, prefix, scan_object, scan, err));
    size_t count = scan->count < SCANNED_MAX ? scan->count : SCANNED_MAX;
    for (size_t i = 0; kind == SR_ARCHIVE_FULL && !ret->has_foreign && i < count; i++) {
        enum sr_signer signer = SR_SIGNER_NONE;
        SR_TRY(sr_prefix_find_signer(target, &scan->list[i], catalog, NULL, &signer, err));
        ret->has_foreign = signer == SR_SIGNER_FOREIGN;
    }
    if (kind == SR_ARCHIVE_FULL && count == 0 && ret->highest > 0) {
        /* A cluster has started a backup here, which may still be running. */
        ret->has_foreign = !sr_prefix_is_own_archive(target, &scan->last, catalog);
    }
    if (kind == SR_ARCHIVE_FULL && ret->highest == 0) {
        SR_TRY(check_incremental_owner(target, prefix_id, catalog, &ret->has_foreign, err));
    }
    return SR_OK;
}
