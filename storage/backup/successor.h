/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes and reads the successor marker (decision 0122, docs/formats/manifest.md): a signed
 * document that a promoted cluster stores under the ID of each predecessor.
 *
 *   CLUSTERID16HEX/successor.srs
 *
 * Any writer of the target can store one, so a reader must check which key it descends from.
 */
#ifndef SR_STORAGE_BACKUP_SUCCESSOR_H
#define SR_STORAGE_BACKUP_SUCCESSOR_H

#include "proto/backup.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "storage/backup/manifest.h"
#include "storage/target/target.h"

#define SR_SUCCESSOR_OBJECT "/successor.srs"

struct sr_successor {
    Strongroom__Lineage *lineage;
    uint64_t cluster_id; /* of its newest cluster */
    Strongroom__SuccessorMarker *body;
    uint8_t signer[SR_SIGNING_BYTES];
};

/* Stores the marker with @lineage for the predecessor @cluster_id, unless @target has the same one.
 * @ret_stored: it had not. @catalog provides the keys that precede @secret. Blocks. SR_CRYPTO, or
 * the target's error. */
int sr_successor_put(struct sr_target *target, uint64_t cluster_id,
                     const Strongroom__Lineage *lineage, const struct sr_backup_secret *secret,
                     const Strongroom__BackupCatalog *catalog, bool *ret_stored,
                     struct sr_err *err);
/* Downloads the marker of @cluster_id, and verifies its signature and that it names a successor of
 * that cluster. Always close @ret. Blocks. SR_NOT_FOUND, SR_CORRUPT, or the target's error. */
int sr_successor_get(struct sr_target *target, uint64_t cluster_id, struct sr_successor *ret,
                     struct sr_err *err);
/* Whether the marker is signed by @key, or by a later key of the same key rotation chain. */
bool sr_successor_descends_from(const struct sr_successor *marker,
                                const uint8_t key[SR_SIGNING_BYTES]);
void sr_successor_close(struct sr_successor *marker);

#endif
