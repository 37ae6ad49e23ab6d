/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one page of Index.Find (proto/index.proto), on the thread of the view.
 *
 * An index finds records by fields of their JSON values. The name of each entry is a head, which
 * identifies the index, followed by the values. A lookup names no keys, so each record is
 * authorized when it is found, and skipped if the caller may not read it.
 *
 * Skipping can take long, so a page runs in steps, each with a new view of the store. Entries have
 * no history, so each step first updates the page from the puts and deletes since the last one.
 * Starting again instead might never finish while records keep changing.
 */
#ifndef SR_STORAGE_STATE_INDEX_FIND_H
#define SR_STORAGE_STATE_INDEX_FIND_H

#include "proto/index.pb-c.h"
#include "storage/mvcc/view.h"

/* A page in progress. Zero it at first. `names` lets a later step read the page's records again.
 * The next page starts at `token`, because `position` could reveal the value of a skipped record.
 * If `token_key` belongs to a subject (a person who can be erased), that subject's key encrypts the
 * token, which contains an indexed value and may end up in logs. The buffers hold values, and so
 * are wiped.
 *
 * `start` is kept beside `position`, because an update must not add records of earlier pages, and
 * because the page starts again from there if compaction has removed the events. */
struct sr_find {
    struct sr_buf body;      /* the packed FindResponse, without its header */
    struct sr_buf keys;      /* of its records, for the audit log (storage/audit/key_list.h) */
    struct sr_buf names;     /* of their entries, as a list (storage/mvcc/index/entries.h) */
    struct sr_buf start;     /* the entry in the request's token, without its head */
    struct sr_buf position;  /* likewise, the last one that was examined */
    struct sr_buf token;     /* likewise, the last one that was returned */
    struct sr_buf token_key; /* the key of its record */
    /* The number and the packed size of the records. They end the page, even without a body. */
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
    /* Only find the keys of the page, to predict its audit entry. The entry must list the keys that
     * the client gets, which the request does not name. With a prediction, the entry can be
     * committed before the read, so that one commit usually suffices. The values are not needed for
     * that. */
    bool omits_body;
    /* If not 0, the step ends after this much work, to which the returned records count too. */
    size_t short_work;
};

/* Validates @request, starts @find at its token, and finds its index, which is valid while @view is
 * open. Call it before each step, since the index may have been dropped meanwhile.
 *
 * FIND_INVALID: the request is malformed. FIND_FIELDS, FIND_BOUND, FIND_TIME: it does not fit the
 * fields of the index. PAGE_TOKEN: the token is malformed, is of another prefix or definition, or
 * its subject was erased. INDEX_NOT_FOUND: no index has that name. INDEX_NOT_READY: the index lacks
 * entries, and would silently omit records. */
enum sr_api_error sr_find_prepare(struct sr_find *find, struct sr_view *view,
                                  const Strongroom__V1__FindRequest *request,
                                  const Strongroom__V1__IndexStatus **ret);
/* Continues the page. SR_OK: all of it shows the state of @view. SR_AGAIN: call again with a new
 * view, and send nothing yet, because that step may rebuild `body` and `keys`. SR_CORRUPT: an entry
 * has no record. Other errors are those of reading the view or decoding a value. */
int sr_find_step(struct sr_find *find, const struct sr_find_options *options, struct sr_view *view,
                 struct sr_err *err);
void sr_find_close(struct sr_find *find); /* wipes and zeroes it */

#endif
