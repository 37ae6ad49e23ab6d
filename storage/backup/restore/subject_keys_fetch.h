/* SPDX-License-Identifier: Apache-2.0
 *
 * Selects and downloads the subject keys that a restore needs. The functions block.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_SUBJECT_KEYS_FETCH_H
#define SR_STORAGE_BACKUP_RESTORE_SUBJECT_KEYS_FETCH_H

#include "storage/backup/restore/plan.h"
#include "storage/backup/subject_keys.h"

/* Private recovery keys, which are borrowed. */
struct sr_recovery_keys {
    const struct sr_recovery_private *const *list;
    size_t count;
};

/* What the keys of a restore lack. Zero if they are complete, or if none are needed. */
struct sr_subject_keys_corruption {
    bool is_stale;       /* they may be older than a manifest requires */
    bool lacks_pages;    /* some of their pages may be missing */
    bool is_total;       /* there are none at all */
    struct sr_err cause; /* why the complete keys could not be used */
};

/* Where the keys come from. NULL: as for the backups. All is borrowed. */
struct sr_subject_source {
    struct sr_target *target;
    struct sr_targets peers;      /* further locations, whose keys are used if they are newer */
    struct sr_targets fallbacks;  /* further locations, which are read only if the keys are lost */
    struct sr_recovery_keys keys; /* tried if that of the backups does not decrypt them */
    /* The current cluster, whose keys replace those of the clusters that it has inherited; 0: it is
     * unknown. */
    uint64_t current_id;
    const Strongroom__Lineage *lineage; /* of that cluster; or NULL */
    /* The fingerprint of the first signing key of the last restore or recovery in that lineage;
     * NULL: there was none. */
    const char *current_signer;
    const uint64_t *distrusted; /* clusters whose keys may be wrong about who is hidden */
    size_t distrusted_count;
    bool may_be_stale;                    /* older keys are better than none */
    bool drops_keyless;                   /* skip records whose keys are lost */
    struct sr_subject_keys_name *fetched; /* receives the name of the head that is used; optional */
    struct sr_subject_keys_corruption *corruption; /* set by sr_subject_keys_for; optional */
};

/* Whether @source lists the cluster @cluster_id as distrusted. */
bool sr_subject_source_distrusts(const struct sr_subject_source *source, uint64_t cluster_id);
/* Advances @needed, initially zeroed, to the object @named in a manifest, if that is newer. */
void sr_subject_keys_require(struct sr_subject_keys_name *needed, const char *named);
/* Get the newest head that is as new as @needed. @ret gets the size u32 and ErasureState, and all
 * parts of the table. @target, @fingerprint and @keyring are those of the backups. Without a key it
 * is only checked. SR_NOT_FOUND, or as sr_object_get. */
int sr_subject_keys_fetch(const struct sr_subject_source *source, struct sr_target *target,
                          const struct sr_subject_keys_name *needed, const char *fingerprint,
                          struct sr_archive_keyring keyring, struct sr_buf *ret,
                          struct sr_err *err);
/* The same for all manifests that @plan has seen. If the keys are missing or corrupt at every
 * location, it settles for less, as far as @source allows: first the newest keys without their lost
 * pages, then older keys, and then none, which leaves @ret empty. Any other error fails it. */
int sr_subject_keys_for(const struct sr_plan *plan, const struct sr_subject_source *source,
                        struct sr_target *target, struct sr_archive_keyring keyring,
                        struct sr_buf *ret, struct sr_err *err);

#endif
