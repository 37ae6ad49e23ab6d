/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines which cluster owns the backups at a target, and so where a new chain may start.
 *
 * A cluster's ID is unique (decision 0069), but anyone who can write to the target can store
 * objects under it. Their signatures distinguish them (decision 0036).
 * Before the first backup of a chain, the job scans the prefix and finds:
 *
 *   nothing                   the chain starts there, with sequence 1
 *   backups that we signed    the chain continues after the highest sequence. The target was
 *                             renamed, or removed and added again
 *   backups by another key    the chain gets its own prefix, with a random ID
 *
 * Private to node/backup; blocks.
 */
#ifndef SR_NODE_BACKUP_PREFIX_H
#define SR_NODE_BACKUP_PREFIX_H

#include "node/backup/context.h"
#include "storage/backup/manifest.h"

enum sr_signer {
    SR_SIGNER_NONE, /* the object does not exist */
    SR_SIGNER_SELF,
    SR_SIGNER_FOREIGN /* or unknown */
};

/* Determines the signer of the manifest of @parts. If this cluster signed it for a target other
 * than @target_name (NULL: any), it counts as foreign. If @catalog is NULL, every key counts as
 * this cluster's. Any error comes from the target. */
int sr_prefix_find_signer(struct sr_target *target, const struct sr_object_parts *parts,
                          const Strongroom__BackupCatalog *catalog, const char *target_name,
                          enum sr_signer *ret, struct sr_err *err);
/* Likewise, but returns the manifest, which the caller frees, or NULL if it is foreign.
 * SR_NOT_FOUND. */
int sr_prefix_read_own(struct sr_target *target, const struct sr_object_parts *parts,
                       const Strongroom__BackupCatalog *catalog, const char *target_name,
                       struct sr_manifest **ret, struct sr_err *err);
/* Downloads the manifest of @parts, whichever key has signed it. The caller frees it. It is NULL if
 * the object cannot be read, or has a later format. SR_CORRUPT: the object is not a valid manifest
 * for this name and @target_name (NULL: any). SR_NOT_FOUND. Any other error comes from the target.
 */
int sr_prefix_read_manifest(struct sr_target *target, const struct sr_object_parts *parts,
                            const char *target_name, struct sr_manifest **ret, struct sr_err *err);
/* Whether the archive of @parts, which has no manifest, is encrypted with this cluster's key. */
bool sr_prefix_is_own_archive(struct sr_target *target, const struct sr_object_parts *parts,
                              const Strongroom__BackupCatalog *catalog);

/* Whether there is a result of a restore test for the full backup of @parts, signed by this cluster
 * or with one of its recovery keys. */
bool sr_prefix_is_own_test_result(struct sr_target *target, const struct sr_object_parts *parts,
                                  const Strongroom__BackupCatalog *catalog,
                                  const struct sr_backup_context *context);

/* The existing objects under the prefix where a chain would start. */
struct sr_prefix_contents {
    uint64_t highest; /* sequence; 0: the prefix is empty */
    bool has_foreign; /* some belong to another cluster */
};
int sr_prefix_scan(struct sr_target *target, uint64_t prefix_id, enum sr_archive_kind kind,
                   const Strongroom__BackupCatalog *catalog, struct sr_prefix_contents *ret,
                   struct sr_err *err);

#endif
