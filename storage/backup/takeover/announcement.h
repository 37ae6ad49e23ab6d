/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores and reads the announcements at a target (docs/formats/manifest.md, decision 0200).
 *
 * A takeover (a restore, a recovery, or a promotion) replaces a cluster by one of a higher
 * generation, and the old cluster must stop when it learns of that. A store is a first cluster and
 * all that have replaced it. A lineage records the takeovers that led to a cluster.
 *
 * A target is often all that two clusters of one store share. So each generation is announced there
 * in one object, which no node or command deletes, or replaces unless it is corrupt:
 *
 *   generations/STORE-NUMBER-START-CLUSTER
 *
 * The names sort like the generations, so one listing shows whether a higher one exists. That needs
 * a consistent listing, but no conditional write, which not all servers have.
 *
 * Any writer of the target can store an announcement. Nothing here decides whether to trust one,
 * because that depends on the keys that the caller knows. A cluster stops only if an authorized
 * operator has signed the takeover (node/backup/takeover/fence.h). Functions that take a target
 * block.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_ANNOUNCEMENT_H
#define SR_STORAGE_BACKUP_TAKEOVER_ANNOUNCEMENT_H

#include "proto/backup.pb-c.h"
#include "proto/generation.h"
#include "storage/backup/manifest.h"
#include "storage/target/target.h"

#define SR_ANNOUNCEMENT_PREFIX "generations/"
/* Any writer of the target can add names, so a listing keeps only this many, which bounds its
 * memory and the downloads that follow. */
#define SR_ANNOUNCED_MAX 64

/* The generations that the names at a target show, in ascending order. Nothing is verified. Of more
 * than fit, the last are kept, because the highest decide which cluster is current. */
struct sr_announced {
    Strongroom__Generation list[SR_ANNOUNCED_MAX]; /* the last in the order of their names */
    bool has_both[SR_ANNOUNCED_MAX];               /* the primary and the mirror */
    size_t count;
};

/* An announcement that is well formed, and signed by the key that it names. */
struct sr_announcement {
    Strongroom__Announcement *body; /* it has a generation and a lineage; NULL: there is none */
    /* A forger can sign with a key of its own, so the caller must relate this one to a key that it
     * knows. */
    uint8_t signer[SR_SIGNING_BYTES];
};

/* Lists the generations of the store @store_id, or with 0 of all stores. Fails with the target's
 * error. */
int sr_announcements_list(struct sr_target *target, uint64_t store_id, struct sr_announced *ret,
                          struct sr_err *err);
/* Calls @each with every generation that sr_announcements_list would consider, however many there
 * are, and twice with a mirrored one. @each must not call the target. Fails with the target's
 * error. A caller that must find every cluster uses this after a full list, whose names may all be
 * forged. */
typedef void (*sr_generation_cb)(void *arg, const Strongroom__Generation *generation);
int sr_announcements_each(struct sr_target *target, uint64_t store_id, sr_generation_cb each,
                          void *arg, struct sr_err *err);
/* Whether the listing @announced of one store is too short for all generations above @generation.
 * Forged names could then hide a genuine one, so the caller must assume that they do. */
bool sr_announced_may_omit_higher(const struct sr_announced *announced,
                                  const Strongroom__Generation *generation);
/* As sr_announcements_list. Also raises @number, which is that of a generation of the store
 * @store_id, to the highest that the target shows, so that a takeover can choose a higher one.
 * Unverified names count, because a number that is too high does no harm. Numbers that no takeover
 * can have reached are ignored, because one forged name could otherwise use up all numbers. */
int sr_announcements_list_and_raise(struct sr_target *target, uint64_t store_id,
                                    struct sr_announced *ret, uint64_t *number, struct sr_err *err);

/* As sr_announcements_each, for those of the store @store_id that are behind delete markers. Fails
 * as sr_target_list_hidden. */
int sr_announcements_each_hidden(struct sr_target *target, uint64_t store_id, sr_generation_cb each,
                                 void *arg, struct sr_err *err);
/* Raises @highest, a generation, to the highest of its store whose announcement is behind a delete
 * marker. Numbers are ignored as above. Fails as sr_target_list_hidden. In a versioned bucket, such
 * a marker hides even a locked object from ordinary listings. A takeover with a lower number would
 * stop once the marker is removed. */
int sr_announcements_raise_to_hidden(struct sr_target *target, Strongroom__Generation *highest,
                                     struct sr_err *err);

/* Downloads the announcement of @generation, or else its mirror. Close @ret on success. SR_CORRUPT:
 * it is malformed, or announces another generation. Other errors are the target's. */
int sr_announcement_read(struct sr_target *target, const Strongroom__Generation *generation,
                         struct sr_announcement *ret, struct sr_err *err);
/* Finds the highest generation that has served, which is the current one as far as @target shows.
 * With a @cluster_id that the target announces, only its store counts. ret->body stays NULL if
 * there is none, or if that leaves several stores, whose generations are not comparable. Only the
 * last SR_ANNOUNCED_MAX names of all stores are considered, and invalid objects are skipped. Always
 * close @ret. Fails with the target's error. A restore counts as having served only once it has
 * stored objects, because the operator may abandon it after its announcement. */
int sr_announcement_read_current(struct sr_target *target, uint64_t cluster_id,
                                 struct sr_announcement *ret, struct sr_err *err);
void sr_announcement_close(struct sr_announcement *announcement);

/* The objects of one announcement. Without that of a takeover, a restore would choose the
 * superseded cluster, so the members store a mirror (decision 0396). */
enum sr_announcement_copy { SR_ANNOUNCEMENT_PRIMARY, SR_ANNOUNCEMENT_MIRROR };

/* Returns how many of those copies @generation has. A first cluster's announcement decides nothing,
 * and has no mirror. */
static inline unsigned sr_announcement_copies(const Strongroom__Generation *generation)
{
    return generation->number > 1 ? 2 : 1;
}
/* Writes the name of @copy of the announcement of @generation to @out, and returns that. */
const char *sr_announcement_name(const Strongroom__Generation *generation,
                                 enum sr_announcement_copy copy, char out[SR_TARGET_NAME_MAX]);
/* Downloads only @copy, and validates it. SR_CORRUPT as for sr_announcement_read, or the target's
 * error. */
int sr_announcement_check(struct sr_target *target, const Strongroom__Generation *generation,
                          enum sr_announcement_copy copy, struct sr_err *err);

/* All is borrowed. */
struct sr_announcement_options {
    Strongroom__Generation generation;
    Strongroom__Lineage lineage; /* after a takeover, it has the operator's signatures, if any */
    const uint8_t *seed;         /* of the signing key; SR_SIGNING_BYTES */
    /* Has the keys that precede that one, by which an old cluster verifies that the signer succeeds
     * a key that it knows. NULL for a restore or a recovery, whose key has no predecessor. */
    const Strongroom__BackupCatalog *catalog;
    /* The lock keeps an attacker from destroying the object that stops an old cluster. 0: none. */
    unsigned lock_days;
    enum sr_announcement_copy copy;
    bool replaces; /* the existing object, which is corrupt */
};

/* Stores one copy of an announcement. An object of that name counts as success, because several
 * members may announce it at once. SR_CRYPTO, or the target's error. */
int sr_announcement_write(struct sr_target *target, const struct sr_announcement_options *options,
                          struct sr_err *err);

/* Whether @announcement is signed by @key, or by a later key of the same key rotation chain. This
 * shows that its writer had the secret of the cluster that used @key, and not just access to the
 * target. */
bool sr_announcement_descends_from(const struct sr_announcement *announcement,
                                   const uint8_t key[SR_SIGNING_BYTES]);

#endif
