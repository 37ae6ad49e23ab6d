/* SPDX-License-Identifier: Apache-2.0
 *
 * Queries a target again for what should accompany an absent object: the manifest of an archive, or
 * any full backup.
 */
#include "storage/backup/restore/absence.h"

#include "storage/target/versions.h"

/* ---- A manifest ---- */

struct lookup {
    struct sr_target *target;
    char name[SR_OBJECT_NAME_BYTES_MAX];
};

static int look_up(void *arg, struct sr_err *err)
{
    const struct lookup *lookup = arg;
    struct sr_target_object object;
    return sr_target_head(lookup->target, lookup->name, &object, err);
}

int sr_manifest_find(struct sr_target *target, const struct sr_manifest *manifest,
                     enum sr_manifest_presence *ret, struct sr_err *err)
{
    const Strongroom__Manifest *body = manifest->body;
    struct lookup lookup = {.target = target};
    struct sr_err cause = {0};
    sr_object_name(body->cluster_id, (enum sr_archive_kind)body->kind, body->sequence,
                   body->until_revision, SR_OBJECT_MANIFEST, lookup.name);
    *ret = SR_MANIFEST_PRESENT;
    int status = look_up(&lookup, &cause);
    if (status == SR_NOT_FOUND) {
        status =
            sr_target_try_versions(target, lookup.name, SR_CURRENT_FIRST, look_up, &lookup, &cause);
        *ret = status == SR_OK ? SR_MANIFEST_HIDDEN : SR_MANIFEST_ABSENT;
    }
    return status == SR_OK || status == SR_NOT_FOUND ? SR_OK
                                                     : sr_err_set(err, status, "%s", cause.text);
}

/* ---- An empty location ---- */

static int stop_listing(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    (void)arg, (void)object;
    return sr_err_set(err, SR_EXISTS, "the listing is not empty");
}

/* Objects that delete markers hide count, because a restore still reads them. */
int sr_check_has_full_backups(struct sr_target *target, uint64_t cluster_id, struct sr_err *err)
{
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    struct sr_err cause = {0};
    sr_object_prefix(cluster_id, SR_ARCHIVE_FULL, prefix);
    int status = sr_target_list_readable(target, prefix, NULL, stop_listing, NULL, &cause);
    if (status == SR_OK) {
        return sr_err_set(err, SR_NOT_FOUND,
                          "%s: all full backups have disappeared: check its mount, or its endpoint",
                          sr_target_title(target));
    }
    return status == SR_EXISTS ? SR_OK : sr_err_set(err, status, "%s", cause.text);
}
