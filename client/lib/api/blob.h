/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines an open blob, which is either a reader (blob_read.c) or an upload (blob_upload.c).
 */
#ifndef SR_CLIENT_LIB_API_BLOB_H
#define SR_CLIENT_LIB_API_BLOB_H

#include "client/lib/api/formats.h"
#include "client/lib/api/kv.h"

enum blob_state {
    BLOB_UNUSABLE, /* it is being opened, or that failed; or it is committed or closed */
    BLOB_READING,
    BLOB_WRITING,
    BLOB_COMMIT_UNKNOWN,
};

struct strongroom_blob {
    struct strongroom *client;
    uint64_t generation; /* of the cluster that it belongs to */
    size_t references;   /* the user's, and one for each call */
    bool is_closed;
    enum blob_state state;
    struct call *call; /* the application's call. Only it uses the fields below without the mutex */

    struct sr_arena arena;
    const struct strongroom_caller *caller; /* of the call that opened it, in `arena`; or NULL */
    struct blob_header header;
    struct blob_keys keys;
    struct sr_buf manifest; /* of an upload: without its header until the commit */
    struct sr_buf chunk;    /* the last one that was read, or the one that is being filled */

    /* A reader. */
    int64_t revision; /* at which chunks are read; 0 once that is compacted */
    uint32_t chunk_number;
    uint64_t offset; /* of the current read */
    size_t size;

    /* An upload. */
    int64_t lease;
    struct strongroom_bytes unsent; /* of the current write */
    uint32_t timeout_ms;            /* of the current call, and so of the chunks that it starts */
    unsigned chunks_in_flight;
    uint64_t cluster_id;          /* that has acknowledged the chunks */
    int64_t last_revision;        /* the highest of a chunk; 0: none is acknowledged */
    uint32_t last_number;         /* of that chunk */
    enum strongroom_code failure; /* the first one */
    char message[CALL_MESSAGE_BYTES];
};

/* Creates a blob for @call, with a copy of @key in keys.manifest. NULL: the call has failed. */
struct strongroom_blob *blob_new(struct call *call, struct strongroom_bytes key);
/* Makes @call (may be NULL) the one that uses @blob, which must be in @state. False: there is no
 * call, or it has failed. */
bool blob_attach(struct call *call, struct strongroom_blob *blob, enum blob_state state);
void blob_unref(struct strongroom_blob *blob);
/* Sets result.blob from the manifest. */
void blob_describe(struct call *call, int64_t mod_revision);
/* Hashes @data without the mutex. False: the call has failed. */
bool blob_hash_unlocked(struct call *call, struct strongroom_bytes data,
                        uint8_t ret[BLOB_HASH_BYTES]);

static inline struct strongroom_bytes bytes_in(const struct sr_buf *buf)
{
    return (struct strongroom_bytes){(const char *)buf->data, buf->size};
}

#endif
