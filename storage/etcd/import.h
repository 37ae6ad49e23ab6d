/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds a new cluster's initial state from an etcd snapshot: the output of `etcdctl snapshot save`
 * or Strongroom's own export, or `member/snap/db` of a stopped etcd 3.4 or later. Keys keep their
 * revisions and history.
 */
#ifndef SR_STORAGE_ETCD_IMPORT_H
#define SR_STORAGE_ETCD_IMPORT_H

#include "storage/backup/restore/staging.h"

struct sr_import {
    int fd; /* of the file; the caller's */
    /* Accept a file without a trailing SHA-256. Only `snapshot save` writes one. */
    bool without_digest;
    /* Values below these subjects are encrypted. Valid, and without overlap (proto/subject.h). */
    char *const *patterns;
    size_t pattern_count;
    /* The destination and its options. The importer sets the archive IDs and bounds. */
    struct sr_staged_options staged;
};

/* Builds the state, blocking. After a failure, delete the directory's contents. Errors: SR_FORMAT
 * if the file is not an etcd database, SR_REJECTED if it has no SHA-256, SR_CORRUPT, SR_LIMIT (with
 * the revision) if a key or value is too long, and those of storage/backup/restore/staging.h. */
int sr_import_run(struct sr_import *import, struct sr_staged_result *ret, struct sr_err *err);

#endif
