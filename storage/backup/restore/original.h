/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the manifest of a backup as the cluster wrote it, even if it has since been deleted or
 * overwritten in a bucket with versions (decision 0372). Every reader of another cluster's backups
 * lists and downloads through these functions, so that all agree on what a target has.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_ORIGINAL_H
#define SR_STORAGE_BACKUP_RESTORE_ORIGINAL_H

#include "storage/backup/manifest.h"
#include "storage/target/versions.h"

/* As sr_object_parse, for an entry of sr_target_list_readable. */
bool sr_object_parse_listed(const struct sr_target_object *object, struct sr_object_parts *ret);

/* Downloads the manifest of @parts, with the results of sr_target_get_bytes. If it has several
 * versions, that is the oldest valid one: a manifest is written once, and a later one can have a
 * valid signature by another key. If none is valid, it is the current one. Blocks. */
int sr_manifest_download(struct sr_target *target, const struct sr_object_parts *parts,
                         uint8_t **ret_data, size_t *ret_size, struct sr_err *err);

#endif
