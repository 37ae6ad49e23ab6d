/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles the puts that publish or copy a blob, a large value that is stored in chunks. Such a put
 * names a source, which is an upload or another record. The value to store contains the blob's key,
 * and may have to be encrypted for a subject (a person who can be erased). Apply cannot do that, so
 * the receiving node reads the source and builds the value, which then takes the path of any other:
 *
 *    resolve: set value, id, and revision ──log──► check: is the source still at that revision?
 *       ▲                                                  │ no
 *       └──────────────────── propose again ◄──────────────┘
 */
#ifndef SR_STORAGE_STATE_BLOB_SOURCE_H
#define SR_STORAGE_STATE_BLOB_SOURCE_H

#include "base/alloc.h"
#include "proto/command.pb-c.h"
#include "storage/state/blob/format.h"
#include "storage/state/values/command_values.h"

/* A proposing thread: resolves each blob that @command puts for @user, in @arena, and removes the
 * uploads' tokens. A source that is unusable gets no value, and fails only if its branch is taken.
 * Rejects a command whose sources are malformed (BLOB_SOURCE), have too many chunks
 * (BLOB_ARGUMENT), or do not fit in @arena (TOO_MANY_REQUESTS). Fails with the error of a view.
 *
 * This edits the puts in place, so @arena must live until @command is packed. Call it before the
 * values are encrypted, and only once for each unpacked command: a put that has a value, or has
 * lost its token, counts as malformed. After an error, some puts may be edited, so discard
 * @command.
 *
 * A token has half of the blob's key (upload.h), and so must stay out of the log. The key also
 * depends on @user, so one user cannot publish the upload of another. The limit on chunks is for
 * the entire command, because this thread decrypts a summary of each. An unusable source is left to
 * apply also because this node may not have applied the last chunk yet. */
int sr_blob_resolve(struct sr_store *store, const Strongroom__Command *command, const char *user,
                    struct sr_arena *arena, struct sr_err *err);

/* Rejects @put if its source is missing, incomplete, or has changed since it was resolved. The
 * record could otherwise refer to chunks that are gone. It also rejects a copy to another subject,
 * through which the blob would survive an erasure. A put without a blob passes.
 *
 * Call it on the apply thread, before the command's first change, which could not be undone. An
 * error other than SR_COMMAND_REJECTED comes from the view. Neither function checks permissions.
 * The access check of the command requires the right to read the source of a copy. */
int sr_blob_check(struct sr_view *view, const Etcdserverpb__PutRequest *put, struct sr_err *err);

#endif
