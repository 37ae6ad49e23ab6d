/* SPDX-License-Identifier: Apache-2.0
 *
 * The first state of a new cluster, from a snapshot of etcd: a file of `etcdctl snapshot save`, of
 * Strongroom's own export, or the file `member/snap/db` of a stopped etcd 3.4 or newer. Keys keep
 * their revisions, and so does their history.
 */
#ifndef SR_STORAGE_ETCD_IMPORT_H
#define SR_STORAGE_ETCD_IMPORT_H

#include "storage/backup/restore/staging.h"

struct sr_import {
    int fd; /* of the file; the caller's */
    /* Take a file that has no SHA-256 at its end. Only `snapshot save` writes one. */
    bool without_digest;
    /* Values below these subjects are encrypted. Valid, and without overlap (proto/subject.h). */
    char *const *patterns;
    size_t pattern_count;
    /* Where the state goes, and what becomes of it. The ids and bounds of archives are set here. */
    struct sr_staged_options staged;
};

/* Build the state. If this fails, delete what is in the directory. Blocks.
 * SR_FORMAT: the file is no database of etcd. SR_REJECTED: it has no SHA-256. SR_CORRUPT: it is
 * damaged. SR_LIMIT: it has a key or value that is too long here; the text says at which revision.
 * Other errors are those of storage/backup/restore/staging.h. */
int sr_import_run(struct sr_import *import, struct sr_staged_result *ret, struct sr_err *err);

#endif
