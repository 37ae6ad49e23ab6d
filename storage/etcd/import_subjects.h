/* SPDX-License-Identifier: Apache-2.0
 *
 * Encrypts imported values under the keys of their subjects, so that an erasure also reaches the
 * imported history (decision 0062). Inside storage/etcd only. One thread at a time.
 */
#ifndef SR_STORAGE_ETCD_IMPORT_SUBJECTS_H
#define SR_STORAGE_ETCD_IMPORT_SUBJECTS_H

#include "storage/erasure/subject_cipher.h"
#include "storage/etcd/import.h"
#include "storage/snapshot/format.h"

/* All zeros at first. */
struct etcd_subjects {
    const struct sr_import *import;
    struct sr_subjects *table;
    struct sr_subject_cipher *cipher;
    struct sr_buf keys;  /* for sr_staged_options.subject_keys; empty without patterns */
    struct sr_buf value; /* the last one that was encrypted */
};

/* Generate the first epoch key for the patterns of @import, which must outlive @subjects. Close
 * @subjects after an error, too. */
int etcd_subjects_open(struct etcd_subjects *subjects, const struct sr_import *import,
                       struct sr_err *err);
/* Encrypt the value of @version if its key has a subject. It is valid until the next call. */
void etcd_subjects_encrypt(struct etcd_subjects *subjects, struct sr_snapshot_version *version);
void etcd_subjects_close(struct etcd_subjects *subjects); /* wipes */

#endif
