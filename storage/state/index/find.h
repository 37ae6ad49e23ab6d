/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one page of Index.Find (proto/index.proto), on the thread of the view.
 */
#ifndef SR_STORAGE_STATE_INDEX_FIND_H
#define SR_STORAGE_STATE_INDEX_FIND_H

#include "proto/index.pb-c.h"
#include "storage/mvcc/view.h"

/* Zero it at first. */
struct sr_find {
    struct sr_buf body;      /* the packed FindResponse, without its header */
    struct sr_buf keys;      /* of its records, for the audit log (storage/audit/key_list.h) */
    struct sr_buf names;     /* of their entries, as a list (storage/mvcc/index/entries.h) */
    struct sr_buf start;     /* the entry in the request's token, without its head */
    struct sr_buf position;  /* likewise, the last one that was examined */
    struct sr_buf token;     /* likewise, the last one that was returned */
    struct sr_buf token_key; /* the key of its record */
    size_t count;
    size_t bytes;
    int64_t revision; /* with sub, the first event that the page lacks; 0: it has not begun */
    uint32_t sub;
};

struct sr_find_options {
    const Strongroom__V1__FindRequest *request;
    const Strongroom__V1__IndexStatus *index;
    bool (*permits)(void *arg, struct sr_bytes key); /* whether the caller may read it */
    void *arg;
    bool omits_body; /* only find the keys of the page */
};

/* Validates @request, starts @find at its token, and finds its index, which is valid while @view is
 * open. FIND_INVALID, PAGE_TOKEN, INDEX_NOT_FOUND, INDEX_NOT_READY. */
enum sr_api_error sr_find_prepare(struct sr_find *find, struct sr_view *view,
                                  const Strongroom__V1__FindRequest *request,
                                  const Strongroom__V1__IndexStatus **ret);
/* Continues the page. SR_OK: all of it shows the state of @view. SR_AGAIN: call again with a new
 * view. Other errors are those of reading a value. */
int sr_find_step(struct sr_find *find, const struct sr_find_options *options, struct sr_view *view,
                 struct sr_err *err);
void sr_find_close(struct sr_find *find); /* wipes and zeroes it */

#endif
