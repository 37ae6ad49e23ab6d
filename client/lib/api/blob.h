/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines an open blob, which is either a reader (blob.c) or an upload (blob_upload.c).
 */
#ifndef SR_CLIENT_LIB_API_BLOB_H
#define SR_CLIENT_LIB_API_BLOB_H

#include "client/lib/api/kv.h"
#include "proto/blob.h"
#include "proto/blob.pb-c.h"

enum blob_state {
    BLOB_UNUSABLE, /* it is being opened, or that failed */
    BLOB_READING,
    BLOB_WRITING,
    BLOB_FINISHED, /* all chunks are stored */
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
    ProtobufCBinaryData key;                /* in `arena` */
    int64_t size;                           /* of an upload: so far */
    struct sr_buf chunk; /* the last one that was read, or the one that is being filled */

    /* A reader. */
    int64_t revision;
    int64_t chunk_offset;
    size_t wanted; /* by the current read */

    /* An upload. */
    uint8_t upload[UPLOAD_BYTES];
    int64_t declared_size;          /* 0: unknown */
    bool commits;                   /* the current call publishes it too */
    struct strongroom_bytes unsent; /* of the current write */
    uint32_t timeout_ms;            /* of the current call, and so of the chunks that it starts */
    unsigned chunks_in_flight;
    enum strongroom_code failure; /* the first one */
    struct server_error error;
    char message[CALL_MESSAGE_BYTES];
};

/* Creates a blob for @call, with a copy of @key. NULL: the call has failed. */
struct strongroom_blob *blob_new(struct call *call, struct strongroom_bytes key);
/* Makes @call (may be NULL) the one that uses @blob, which must be in @state. False: there is no
 * call, or it has failed. */
bool blob_attach(struct call *call, struct strongroom_blob *blob, enum blob_state state);
void blob_unref(struct strongroom_blob *blob);

#endif
