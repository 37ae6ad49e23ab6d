/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the subject keys at a target, next to the immutable backups, as a head and the pages that
 * it lists (key_page.h). A head serves all backups up to its epoch. No object is
 * overwritten by another: a newer head has a name that sorts later, so a late writer cannot replace
 * it with an older one.
 *
 *   subjects/FOLDER/CLUSTER-EPOCH-INDEX-VERSION-KEYTAG.srk    a head; hexadecimal
 *   subjects/FOLDER/CLUSTER-page-NUMBER-VERSION-HASH.srs      a page
 *
 * Every backup depends on these objects, so each has a *mirror*: the same bytes, under its name
 * with the suffix ".mirror" (decision 0374). The other object is the *primary*.
 *
 * A head has three sections:
 *
 *   encrypted: size u32 and ErasureState, the table's head (storage/erasure/subject_pages.h), and
 *              the key of each page
 *   signed: SubjectKeys (proto/archive.proto)
 *   size of the signed section u32
 *
 * The wrapped key comes last, so that an interrupted upload cannot be decrypted. These functions
 * block.
 */
#ifndef SR_STORAGE_BACKUP_SUBJECT_KEYS_H
#define SR_STORAGE_BACKUP_SUBJECT_KEYS_H

#include "base/alloc.h"
#include "proto/backup.pb-c.h"
#include "storage/backup/manifest.h"
#include "storage/encryption/curves.h"
#include "storage/erasure/subject_pages.h"
#include "storage/state/subject/erasure.h"
#include "storage/target/versions.h"

struct sr_subject_keys_name {
    uint64_t folder_id; /* stored as ErasureState.lineage; unrelated to the lineage of promotions */
    uint64_t cluster_id;
    uint32_t page;                  /* its number, or SR_SUBJECT_HEAD */
    struct sr_subjects_point point; /* the name lacks the rows, and that of a page also the epoch */
    uint64_t index;                 /* of the log, at that point */
    /* Of a head, the upper half stands for the recovery keys, and the rest for the cluster's keys
     * and history. Of a page, the start of its hash. */
    uint64_t key_tag;
    char text[SR_TARGET_NAME_MAX]; /* of the primary */
    bool is_mirror;                /* selects the object that a get or a put refers to */
    /* The rest is set only in a listing, which has one entry for both objects. */
    bool has_primary;
    bool has_mirror;
    uint64_t size; /* from here on as in struct sr_target_object; UINT64_MAX: the objects differ */
    uint64_t modified_ms;
    uint64_t expires_ms;
    enum sr_target_copy copy;
};

/* What a head records of a page. */
struct sr_key_page {
    uint64_t version;
    uint8_t sha256[SR_SHA256_BYTES]; /* of its object */
    uint8_t key[SR_KEY_BYTES];
    uint64_t size; /* of its object; not in the head, and 0 unless the caller sets it */
};

/* Zero it at first. */
struct sr_key_pages {
    struct sr_key_page *list;
    uint32_t count;
};

/* Drops the last entries, or appends zeroed ones. */
void sr_key_pages_resize(struct sr_key_pages *pages, uint32_t count);
void sr_key_pages_close(struct sr_key_pages *pages); /* wipes and zeroes */

/* Set the text of @name from its numbers. */
void sr_subject_keys_name(struct sr_subject_keys_name *name);
/* Writes the name of the object that @name selects to @out, and returns that. */
const char *sr_subject_keys_object(const struct sr_subject_keys_name *name,
                                   char out[SR_TARGET_NAME_MAX]);
/* Parses the name of a primary. False: @text is not such a name. */
bool sr_subject_keys_parse(const char *text, struct sr_subject_keys_name *ret);

/* The most entries of a listing. */
#define SR_SUBJECT_KEYS_LISTED_MAX 65536

struct sr_subject_keys_list {
    struct sr_subject_keys_name *names; /* in order */
    size_t count;
};

static inline void sr_subject_keys_list_close(struct sr_subject_keys_list *list)
{
    sr_free(list->names);
}

/* Replaces @list with the objects of all clusters of @folder_id. SR_LIMIT, or the target's error.
 */
int sr_subject_keys_list(struct sr_target *target, uint64_t folder_id,
                         struct sr_subject_keys_list *list, struct sr_err *err);
/* The same with sr_target_list_readable, for a restore. */
int sr_subject_keys_list_readable(struct sr_target *target, uint64_t folder_id,
                                  struct sr_subject_keys_list *list, struct sr_err *err);
/* Receives a soft-deleted head, which is valid during the call. */
typedef void (*sr_soft_deleted_cb)(void *arg, const struct sr_subject_keys_name *name);
/* The same with sr_target_list_versions. @list omits soft-deleted copies, which cannot be removed,
 * and whose number has no limit. Those of heads go to @on_soft_deleted, unless it is NULL. Those of
 * pages are ignored, because only a head can decrypt a page. */
int sr_subject_keys_list_versions(struct sr_target *target, uint64_t folder_id,
                                  struct sr_subject_keys_list *list,
                                  sr_soft_deleted_cb on_soft_deleted, void *arg,
                                  struct sr_err *err);

/* Encrypt and sign @file in place, as the object @name. Segments of the audit log (audit_segment.h)
 * share this format. SR_CRYPTO. */
int sr_object_encrypt(const char *name, const struct sr_archive_keyring *keyring,
                      const Strongroom__BackupCatalog *catalog, struct sr_buf *file,
                      struct sr_err *err);
/* Used instead of a fingerprint by a caller that authenticates the content by a trusted hash. */
extern const char SR_OBJECT_ANY_SIGNER[];

/* Builds the head @name from @erasure_state, @table, and its @pages, for the keys of @keyring, in
 * the empty
 * @ret_file, which the caller wipes. @catalog provides the previous signers. SR_REJECTED: as for
 * sr_subjects_pack. SR_CRYPTO. */
int sr_subject_keys_pack(const struct sr_subject_keys_name *name,
                         const Strongroom__ErasureState *erasure_state, struct sr_subjects *table,
                         const struct sr_key_pages *pages, const struct sr_archive_keyring *keyring,
                         const Strongroom__BackupCatalog *catalog, struct sr_buf *ret_file,
                         struct sr_err *err);
/* Verifies that @file is the object @name, signed by the key with @fingerprint or by a successor.
 * With @keyring, also decrypts it in place. SR_CORRUPT, SR_KEY. SR_AGAIN: the backup secret of
 * @keyring has been rotated. @ret_pages is NULL, or as for sr_subject_keys_get. */
int sr_object_open(const char *name, const char *fingerprint,
                   const struct sr_archive_keyring *keyring, struct sr_buf *file,
                   struct sr_key_pages *ret_pages, struct sr_err *err);
/* Downloads the object into @ret, which the caller wipes, and does the same. */
int sr_object_get(struct sr_target *target, const char *name, const char *fingerprint,
                  const struct sr_archive_keyring *keyring, struct sr_buf *ret, struct sr_err *err);

/* The same for the head @name. With @keyring, @ret gets the encrypted section up to the keys of the
 * pages. Otherwise those keys are zeros. */
int sr_subject_keys_get(struct sr_target *target, const struct sr_subject_keys_name *name,
                        const char *fingerprint, const struct sr_archive_keyring *keyring,
                        struct sr_buf *ret, struct sr_key_pages *ret_pages, struct sr_err *err);
/* Runs @attempt, which reads and verifies the object that *@name selects, until it succeeds: for
 * each version of the primary (versions.h), and then for those of the mirror. It sets
 * name->is_mirror for that. SR_NOT_FOUND and SR_CORRUPT mean that all are lost. */
int sr_subject_keys_try_all(struct sr_target *target, struct sr_subject_keys_name *name,
                            sr_target_attempt_cb attempt, void *arg, struct sr_err *err);
/* Uploads one object of a head or a page in one request. It is locked until @lock_until_ms, unless
 * that is 0. Returns the target's error. */
int sr_subject_keys_put(struct sr_target *target, const struct sr_subject_keys_name *name,
                        struct sr_bytes file, uint64_t lock_until_ms, struct sr_err *err);
/* Removes the objects of @listed, an entry of a listing; it is fine if they are gone. If that fails
 * because they are locked, the result is SR_EXISTS, and @ret_until_ms has the expiry of the lock.
 * Other errors are the target's, and a legal hold is SR_REJECTED. */
int sr_subject_keys_remove(struct sr_target *target, const struct sr_subject_keys_name *listed,
                           uint64_t *ret_until_ms, struct sr_err *err);

#endif
