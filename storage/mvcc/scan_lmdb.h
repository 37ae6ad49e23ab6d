/* SPDX-License-Identifier: Apache-2.0
 *
 * The LMDB side of a scan. For each name, in order, it finds the newest version at or below a
 * revision. Names without such a version are skipped. A scan must be interruptible even among many
 * of these, so now and then one of them is returned as if it had been deleted.
 */
#ifndef SR_STORAGE_MVCC_SCAN_LMDB_H
#define SR_STORAGE_MVCC_SCAN_LMDB_H

#include "storage/mvcc/lmdb/record.h"
#include "storage/mvcc/store_internal.h"

struct sr_lmdb_scan {
    struct sr_view *view;
    MDB_cursor *cursor;
    int64_t revision;
    struct sr_idx_key position;    /* of the current version */
    struct sr_buf links;           /* that lead to it */
    uint8_t group[SR_GROUP_BYTES]; /* of the last of these, if there is one */
    struct sr_buf name;
    struct sr_version version;
    bool hidden; /* the current name has no version at or below the revision */
    bool valid;  /* name and version are set; otherwise the scan is at its end */
};

/* Start @scan, which is zeroed, at the first name at or after @begin; with @above, after it. Errors
 * are in view->err. */
int sr_lmdb_scan_open(struct sr_lmdb_scan *scan, struct sr_view *view, struct sr_bytes begin,
                      bool above, int64_t revision);
/* Move to the next name that has a version at or below the revision. */
int sr_lmdb_scan_next(struct sr_lmdb_scan *scan);
void sr_lmdb_scan_close(struct sr_lmdb_scan *scan);

#endif
