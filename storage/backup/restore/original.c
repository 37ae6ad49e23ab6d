/* SPDX-License-Identifier: Apache-2.0
 *
 * Searches the versions of a manifest only if the listing has shown some, so an undisturbed target
 * needs no further request.
 */
#include "storage/backup/restore/original.h"

#include "base/alloc.h"
#include "storage/encryption/signed.h"

bool sr_object_parse_listed(const struct sr_target_object *object, struct sr_object_parts *ret)
{
    if (!sr_object_parse(object->name, ret)) {
        return false;
    }
    ret->has_old_version = object->copy == SR_TARGET_COPY_VERSION;
    return true;
}

struct download {
    struct sr_target *target;
    char name[SR_OBJECT_NAME_BYTES_MAX];
    uint8_t *data; /* owned, after a success */
    size_t size;
};

static int get_valid(void *arg, struct sr_err *err)
{
    struct download *download = arg;
    SR_AUTO_PTR(sr_free) uint8_t *data = NULL;
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    SR_TRY(sr_target_get_bytes(download->target, download->name, SR_SIGNED_BYTES_MAX, &data,
                               &download->size, err));
    int status =
        sr_manifest_open((struct sr_bytes){data, download->size},
                         &(struct sr_manifest_expect){.name = download->name}, &manifest, err);
    /* The caller must learn of a manifest in a later format, and not take a forgery instead. */
    if (status != SR_OK && status != SR_FORMAT) {
        return sr_err_set(err, SR_CORRUPT, "%s is invalid", download->name);
    }
    download->data = SR_TAKE(data);
    return SR_OK;
}

int sr_manifest_download(struct sr_target *target, const struct sr_object_parts *parts,
                         uint8_t **ret_data, size_t *ret_size, struct sr_err *err)
{
    struct download download = {.target = target};
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_MANIFEST, download.name);
    int status = parts->has_old_version
                     ? sr_target_try_versions(target, download.name, SR_OLDEST_FIRST, get_valid,
                                              &download, err)
                     : SR_CORRUPT;
    if (status == SR_CORRUPT || status == SR_LIMIT) {
        return sr_target_get_bytes(target, download.name, SR_SIGNED_BYTES_MAX, ret_data, ret_size,
                                   err);
    }
    SR_TRY(status);
    *ret_data = download.data;
    *ret_size = download.size;
    return SR_OK;
}
