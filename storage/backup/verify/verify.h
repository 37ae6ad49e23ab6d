/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and checks everything that a cluster has at a target, including full backups that are
 * years old. Nothing is stored.
 *
 *   names ──► manifests, chained ──► each archive, in groups of 8 MiB: digests match?
 *                                    with a key also: decrypt, check each record and the totals
 *
 * There may be hundreds of thousands of incremental backups. They are checked from the newest to
 * the oldest, some thousands at a time. Archives that are pruned meanwhile are skipped and counted.
 */
#ifndef SR_STORAGE_BACKUP_VERIFY_VERIFY_H
#define SR_STORAGE_BACKUP_VERIFY_VERIFY_H

#include <stdatomic.h>

#include "storage/backup/parallel.h"
#include "storage/backup/restore/plan.h"
#include "storage/backup/restore/subject_keys_fetch.h"

struct sr_verify {
    struct sr_targets targets; /* one archive at a time for each */
    /* Only cluster_id, signed_by, target and revision_min are used. */
    struct sr_restore_options options;
    const struct sr_recovery_private *key; /* NULL: compare digests only */
    struct sr_subject_source subjects;
    size_t batch_size;           /* incremental manifests read at a time; 0: 4096, some 40 MB */
    const atomic_bool *stopping; /* NULL: never. Set it from any thread: SR_CLOSED, soon */
    /* Called after each archive, on any thread, but never concurrently. @fault: an error message,
     * or NULL if the archive is good. Optional. */
    void (*each)(void *arg, const struct sr_manifest *manifest, const char *fault);
    void *arg;
};

struct sr_verified {
    /* Clusters, and warnings about rejected manifests, broken chains, and missing archives. Free it
     * with sr_plan_free, also after a failure. */
    struct sr_plan *plan;
    uint64_t full_backups;  /* good full backups */
    uint64_t incrementals;  /* good incremental and consolidated backups */
    uint64_t bytes;         /* of both */
    uint64_t versions;      /* in good archives that were decrypted */
    uint64_t undecryptable; /* good archives that @key does not decrypt */
    uint64_t deleted;       /* backups that were skipped, because they may have been pruned */
    uint64_t segments;      /* good audit segments */
    uint64_t audit_missing; /* moved audit entries that are in none of them */
    uint64_t faults;        /* archives, manifests, segments, and chains with a fault */
    bool lacks_keys;        /* one of the faults is that the subject keys are missing or corrupt */
};

/* Checks everything. SR_OK: the check completed, and ret->faults counts the problems. SR_NOT_FOUND:
 * there are no backups. SR_INVALID: there are several clusters. SR_CLOSED. Any other status comes
 * from the target. */
int sr_verify_all(const struct sr_verify *verify, struct sr_verified *ret, struct sr_err *err);
/* Downloads the archive of @manifest, and compares it with its digests. Blocks. @stopping is as
 * above. SR_CORRUPT: it differs. SR_NOT_FOUND, SR_CLOSED. Any other status comes from the target.
 */
int sr_verify_digests(struct sr_target *target, const struct sr_manifest *manifest,
                      const atomic_bool *stopping, struct sr_err *err);

#endif
