/* SPDX-License-Identifier: Apache-2.0
 *
 * Selects and downloads the subject keys that a restore needs.
 *
 * A subject is a person whose records are encrypted with their own key. An erasure destroys that
 * key, so the keys are stored apart from the immutable backups, as a signed head and its pages.
 * They also show who is erased, or hidden while an erasure is pending. Each backup's manifest names
 * the head of its time. Each destruction of keys starts a new epoch. A restore needs a head of at
 * least the latest epoch that a manifest names, because an earlier one could revive an erased
 * person.
 *
 * The functions that fetch block. Their output has decrypted keys, so the caller wipes it.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_SUBJECT_KEYS_FETCH_H
#define SR_STORAGE_BACKUP_RESTORE_SUBJECT_KEYS_FETCH_H

#include "storage/backup/restore/plan.h"
#include "storage/backup/subject_keys.h"
#include "storage/state/takeover/later_keys.h"

/* Private recovery keys, which are borrowed. */
struct sr_recovery_keys {
    const struct sr_recovery_private *const *list;
    size_t count;
};

/* What the keys of a restore lack. Zero if they are complete, or if none are needed. The command
 * lists each defect as a loss, which the operator must accept. */
struct sr_subject_keys_corruption {
    bool is_stale;       /* they may be older than a manifest requires */
    bool lacks_pages;    /* some of their pages may be missing */
    bool is_total;       /* there are none at all */
    struct sr_err cause; /* why the complete keys could not be used */
};

/* A cluster whose keys may be later than the state of a takeover, and a key that may sign for it.
 */
struct sr_later_signer {
    struct sr_control_stamp start; /* its generation, with the index 0 */
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
    uint64_t rows_index; /* the log index up to which its backups were read, or 0 */
    uint64_t folder_id;  /* of the keys that those backups name, or 0 */
};

struct sr_later_signers {
    struct sr_later_signer *list;
    size_t count;
};

/* Where the keys come from. All is borrowed. */
struct sr_subject_source {
    /* NULL: the target of the backups. The keys can have their own location, because they must be
     * deletable even if the backups are locked. */
    struct sr_target *target;
    /* Further locations that the operator has named. The best keys of all named locations are
     * used, in whichever order those are given. An outage there counts as a failure even if other
     * keys were found. */
    struct sr_targets peers;
    /* The locations that a takeover has found in the configuration and the policies. They are read
     * only if those above have failed, or have only keys that may lack subjects, so that keys do
     * not count as lost while a copy remains. */
    struct sr_targets fallbacks;
    /* Tried if the key of the backups does not decrypt the head, which can be newer than they
     * are. */
    struct sr_recovery_keys keys;
    /* The cluster that has taken over last; 0: it is unknown. It deletes the keys of a cluster
     * whose backups it has inherited, so those backups then need its own keys. */
    uint64_t current_id;
    /* A merged list of the control rows of the erasures in that cluster's backups. Its keys may
     * lack any other erasure. */
    struct sr_bytes current_erasures;
    /* The takeovers that led to that cluster, or NULL. If it was promoted from the restored one,
     * its keys are preferred, because they show later erasures. That does not apply if the
     * promotion may have lost subjects or erasures that the restore needs. */
    const Strongroom__Lineage *lineage;
    /* The fingerprint of the first signing key of the last restore or recovery in that lineage;
     * NULL: there was none. That key does not succeed the signer of the backups, so its heads would
     * otherwise be rejected. */
    const char *current_signer;
    /* The trusted clusters after the restored one, whose keys may show further erasures. */
    struct sr_later_signers later;
    const uint64_t *distrusted; /* clusters whose keys may be wrong about who is hidden */
    size_t distrusted_count;
    bool may_be_stale; /* older keys are better than none */
    /* Accept keys that lack pages, or no keys at all. The restore then deletes the records that it
     * cannot decrypt. */
    bool drops_keyless;
    /* The name has the cluster and the log index of the keys, from which a restore determines the
     * erasures that they may lack. */
    struct sr_subject_keys_name *fetched; /* receives the name of the head that is used; optional */
    struct sr_subject_keys_corruption *corruption; /* set by sr_subject_keys_for; optional */
};

/* Whether @source lists the cluster @cluster_id as distrusted. The fetch still returns such keys if
 * it finds no others, so the caller must call this before it relies on what they show about
 * erasures. */
bool sr_subject_source_distrusts(const struct sr_subject_source *source, uint64_t cluster_id);
/* Advances @needed, initially zeroed, to the object @named in a manifest, if that has a later
 * epoch. An empty or malformed name is ignored. */
void sr_subject_keys_require(struct sr_subject_keys_name *needed, const char *named);
/* Gets the newest head that has at least the epoch of @needed, or any epoch with
 * source->may_be_stale. With source->drops_keyless, lost pages are omitted. @ret gets the size u32
 * and ErasureState, and then the parts of the table. @target, @fingerprint and @keyring are those
 * of the backups. Without a key it is only checked. SR_NOT_FOUND, or as sr_object_get. The
 * verification of backups calls this directly, because it chooses no archives to restore. */
int sr_subject_keys_fetch(const struct sr_subject_source *source, struct sr_target *target,
                          const struct sr_subject_keys_name *needed, const char *fingerprint,
                          struct sr_archive_keyring keyring, struct sr_buf *ret,
                          struct sr_err *err);
/* The same for all manifests that @plan has seen. If the keys are missing or corrupt at every
 * location, it settles for less, as far as @source allows: first the newest keys without their lost
 * pages, then older keys, and then none, which leaves @ret empty. Any other error fails it. That
 * order is used because older keys decrypt the subjects that were erased since. Other errors may be
 * transient, and must not cost any records. */
int sr_subject_keys_for(const struct sr_plan *plan, const struct sr_subject_source *source,
                        struct sr_target *target, struct sr_archive_keyring keyring,
                        struct sr_buf *ret, struct sr_err *err);
/* Returns the head of the latest epoch that a manifest of @plan names. Its epoch is 0 if there is
 * none. */
struct sr_subject_keys_name sr_subject_keys_needed_by(const struct sr_plan *plan);
/* Gets the newest keys that @signer has stored at any location of @source, as evidence of its
 * erasures. They may lack pages. They are in the folder of @signer, or else in that of @needed,
 * which may be zero. source->target may be NULL. The zeroed @ret keeps empty keys if there are
 * none, or if they are no later than signer->rows_index. It fails only for an outage at a location
 * that the operator has named. */
int sr_subject_keys_of_later(const struct sr_subject_keys_name *needed,
                             const struct sr_subject_source *source,
                             struct sr_archive_keyring keyring,
                             const struct sr_later_signer *signer, struct sr_later_keys *ret,
                             struct sr_err *err);

#endif
