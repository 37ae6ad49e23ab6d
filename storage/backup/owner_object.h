/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes the owner object of a target (docs/formats/manifest.md). owner.h has the rules.
 *
 *   owner/EPOCH-CLUSTER-HEARTBEAT
 *
 * Each version has its own name, and the last name counts. So a delayed heartbeat cannot overwrite
 * a takeover, even on a server without conditional writes. Functions that take a target block.
 */
#ifndef SR_STORAGE_BACKUP_OWNER_OBJECT_H
#define SR_STORAGE_BACKUP_OWNER_OBJECT_H

#include "proto/backup.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "storage/backup/manifest.h"
#include "storage/target/target.h"

#define SR_OWNER_VERSIONS_MAX 8
#define SR_OWNER_TEXT_BYTES   160

struct sr_owner_version {
    uint64_t epoch;      /* counts the owners of the target */
    uint64_t cluster_id; /* 0: there is no such version */
    uint64_t heartbeat;  /* counts within the epoch */
};

struct sr_owner {
    struct sr_owner_version current;                      /* zero: the target has no owner */
    struct sr_owner_version older[SR_OWNER_VERSIONS_MAX]; /* newest first */
    /* Any writer of the target can sign an object, so check the signer before trusting these. */
    Strongroom__OwnerObject *body; /* NULL: there is none, or it is corrupt */
    Strongroom__Lineage *lineage;  /* NULL: likewise, or the owner was never promoted */
    uint8_t signer[SR_SIGNING_BYTES];
};

/* Sets only the versions in @ret, with one request. Fails with the target's error. */
int sr_owner_list(struct sr_target *target, struct sr_owner *ret, struct sr_err *err);
/* Also downloads the current version, and verifies its signature. Always close @ret. */
int sr_owner_read(struct sr_target *target, struct sr_owner *ret, struct sr_err *err);
void sr_owner_close(struct sr_owner *owner);

/* Adds @lineage (may be NULL) and the keys in @catalog that precede @secret to @body, signs it, and
 * stores it. SR_CRYPTO, or the target's error. */
int sr_owner_write(struct sr_target *target, Strongroom__OwnerObject body,
                   const Strongroom__Lineage *lineage, const struct sr_backup_secret *secret,
                   const Strongroom__BackupCatalog *catalog, struct sr_err *err);
/* Deletes @version, if it exists. Fails with the target's error. */
int sr_owner_remove(struct sr_target *target, struct sr_owner_version version, struct sr_err *err);

/* Whether the object is signed by @key, or by a later key of the same key rotation chain. */
bool sr_owner_descends_from(const struct sr_owner *owner, const uint8_t key[SR_SIGNING_BYTES]);
/* Formats "cluster ID (NAME, heartbeat by MEMBER at TIME)", safe to log. Returns @out. */
const char *sr_owner_text(const struct sr_owner *owner, char out[SR_OWNER_TEXT_BYTES]);

#endif
