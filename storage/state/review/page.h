/* SPDX-License-Identifier: Apache-2.0
 *
 * Holds one page of a method of the Review service (proto/review.proto) while it is read.
 *
 * Each call adds an entry to the audit log, so a page should do much work. But it must not block
 * its event loop. So it consists of batches, each with its own view and with bounded work. A batch
 * loads its position, advances it, and saves it. The last position is the token of the next page,
 * so a batch continues in the same way on any node.
 *
 * The functions that read a batch run on the thread of its view. They return SR_OK if `body` is
 * complete, and SR_AGAIN if the page needs another batch. After SR_LIMIT or SR_REJECTED, the page
 * is unchanged, and the batch can be repeated with a new view. They can also reject the request
 * (proto/rejection.h). Any other error means that the store has failed.
 */
#ifndef SR_STORAGE_STATE_REVIEW_PAGE_H
#define SR_STORAGE_STATE_REVIEW_PAGE_H

#include "proto/review.pb-c.h"
#include "storage/audit/step.h"
#include "storage/mvcc/store.h"
#include "storage/mvcc/view.h"

/* Zero it, and set the first two fields. */
struct sr_review_page {
    struct sr_store *store;
    uint64_t cluster_id;
    struct sr_moved_source *moved; /* set by the caller: for moved audit entries; may be NULL */
    bool is_waiting;     /* the last batch has made no progress, because it waits for that source */
    bool must_end;       /* set by the caller: the next batch is the last of this page */
    struct sr_buf body;  /* the packed response, without a header */
    struct sr_buf token; /* the position after the last batch */
    struct sr_buf rows;  /* pointers to messages that later batches change; the page owns them */
    size_t row_bytes;    /* their approximate memory */
    uint64_t entries;    /* of the audit log that are in the body */
    uint64_t examined;   /* entries of the audit log that were decoded */
    uint64_t unreadable; /* moved entries that were skipped */
};
/* Discards all batches, so that the page can start over. */
void sr_review_page_reset(struct sr_review_page *page);

/* ---- Positions ---- */

/* Reads or writes the fields of a position, so that one function defines both directions. */
struct sr_review_codec {
    struct sr_buf *out; /* NULL: it reads */
    struct sr_reader in;
};
void sr_review_code_number(struct sr_review_codec *codec, uint64_t *number);
void sr_review_code_flag(struct sr_review_codec *codec, bool *flag);
void sr_review_code_bytes(struct sr_review_codec *codec, struct sr_buf *bytes);

struct sr_review_position {
    void (*code)(struct sr_review_codec *codec, void *fields);
    void *fields;
    struct sr_bytes scope; /* the part of the request that all pages must share */
};

/* Loads the position of the last batch, or else @request_token. Without either, the fields are
 * unchanged. Rejects with PAGE_TOKEN. A client can forge the fields, so they need validation. */
int sr_review_load(const struct sr_review_page *page, ProtobufCBinaryData request_token,
                   struct sr_review_position position, struct sr_err *err);
/* Saves @position, and returns it as a token that borrows from @page. */
ProtobufCBinaryData sr_review_save(struct sr_review_page *page, struct sr_review_position position);

/* ---- Text ---- */

/* Returns @bytes as a valid protobuf string, in which a NUL or a byte that is not UTF-8 is \xNN.
 * The list @texts owns it. Declare that with SR_AUTO(sr_review_texts_close). */
char *sr_review_text(struct sr_buf *texts, struct sr_bytes bytes);
void sr_review_texts_close(struct sr_buf *texts);

#endif
