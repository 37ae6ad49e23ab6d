/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the files in the log's directory, which open.c compares with the vote file.
 */
#ifndef SR_STORAGE_RAFTLOG_LISTING_H
#define SR_STORAGE_RAFTLOG_LISTING_H

#include "storage/raftlog/internal.h"

/* The directory's contents. */
struct sr_raftlog_listing {
    uint64_t *numbers; /* of segments, ascending */
    size_t count;
    size_t capacity;
    bool metadata;
    bool temporary;
};

/* Fills @ret, which must be zeroed. The caller frees ret->numbers, even after an error. */
int sr_raftlog_list(struct sr_raftlog *log, struct sr_raftlog_listing *ret, struct sr_err *err);

#endif
