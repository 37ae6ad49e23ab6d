/* SPDX-License-Identifier: Apache-2.0
 *
 * Which files the log's directory has. open.c compares that with the vote file.
 */
#ifndef SR_STORAGE_RAFTLOG_LISTING_H
#define SR_STORAGE_RAFTLOG_LISTING_H

#include "storage/raftlog/internal.h"

/* What is in the directory. */
struct sr_raftlog_listing {
    uint64_t *numbers; /* of segments, ascending */
    size_t count;
    size_t capacity;
    bool metadata;
    bool temporary;
};

/* Fill @ret, which starts as zeros. The caller frees ret->numbers, also after an error. */
int sr_raftlog_list(struct sr_raftlog *log, struct sr_raftlog_listing *ret, struct sr_err *err);

#endif
