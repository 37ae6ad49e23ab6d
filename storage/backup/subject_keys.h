/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the subject keys at a target, in one small object next to the immutable backups. It serves
 * all backups up to its epoch. It is never locked, and never overwritten by another: a newer one
 * has a name that sorts later, so a late writer cannot replace it with an older one.
 *
 *   subjects/LINEAGE/CLUSTER-EPOCH-INDEX-ROWS-KEYTAG.srk      hexadecimal
 *
 *   encrypted: size u32 and ErasureState, the table (storage/erasure/subject_table.h)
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
#include "storage/state/erasure/erasure.h"
#include "storage/target/target.h"

struct sr_subject_keys_name {
    uint64_t lineage;
    uint64_t cluster_id;
    struct sr_subjects_point point;
    uint64_t index;   /* of the log, at that point */
    uint64_t key_tag; /* its upper half stands for the recovery keys, the rest for the cluster's */
    char text[SR_TARGET_NAME_MAX];
};

/* Set the text of @name from its numbers. */
void sr_subject_keys_name(struct sr_subject_keys_name *name);
/* Parses the name of a subject keys object. False: @text is not such a name. */
bool sr_subject_keys_parse(const char *text, struct sr_subject_keys_name *ret);

struct sr_subject_keys_list {
    struct sr_subject_keys_name *names; /* in order */
    size_t count;
};

static inline void sr_subject_keys_list_close(struct sr_subject_keys_list *list)
{
    sr_free(list->names);
}

/* Replaces @list with the objects of all clusters of @lineage. SR_LIMIT, or the target's error. */
int sr_subject_keys_list(struct sr_target *target, uint64_t lineage,
                         struct sr_subject_keys_list *list, struct sr_err *err);
/* The same with sr_target_list_versions. */
int sr_subject_keys_list_versions(struct sr_target *target, uint64_t lineage,
                                  struct sr_subject_keys_list *list, struct sr_err *err);

/* Encrypt and sign @file in place, as the object @name. Segments of the audit log (audit_segment.h)
 * share this format. SR_CRYPTO. */
int sr_object_encrypt(const char *name, const struct sr_archive_keyring *keyring,
                      const Strongroom__BackupCatalog *catalog, struct sr_buf *file,
                      struct sr_err *err);
/* Used instead of a fingerprint by a caller that authenticates the content by a trusted hash. */
extern const char SR_OBJECT_ANY_SIGNER[];

/* Builds the object @name from @erasure_state and @table, for the keys of @keyring, in the empty
 * @ret_file, which the caller wipes. @catalog provides the previous signers. SR_REJECTED: as for
 * sr_subjects_pack. SR_CRYPTO. */
int sr_subject_keys_pack(const struct sr_subject_keys_name *name,
                         const Strongroom__ErasureState *erasure_state, struct sr_subjects *table,
                         const struct sr_archive_keyring *keyring,
                         const Strongroom__BackupCatalog *catalog, struct sr_buf *ret_file,
                         struct sr_err *err);
/* Verifies that @file is the object @name, signed by the key with @fingerprint or by a successor.
 * With @keyring, also decrypts it in place. SR_CORRUPT, SR_KEY. SR_AGAIN: the backup secret of
 * @keyring has been rotated. */
int sr_object_open(const char *name, const char *fingerprint,
                   const struct sr_archive_keyring *keyring, struct sr_buf *file,
                   struct sr_err *err);
/* Downloads the object into @ret, which the caller wipes, and does the same. */
int sr_object_get(struct sr_target *target, const char *name, const char *fingerprint,
                  const struct sr_archive_keyring *keyring, struct sr_buf *ret, struct sr_err *err);

#endif
