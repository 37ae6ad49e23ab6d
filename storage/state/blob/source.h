/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles the puts that publish or copy a blob. Apply cannot encrypt for a subject, so the
 * receiving node reads the source and builds the value, which then takes the path of any other:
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
#include "storage/state/kv/command_values.h"

/* A proposing thread: resolves each blob that @command puts for @user, in @arena, and removes the
 * uploads' secrets. A source that is unusable gets no value, and fails only if its branch is taken.
 * SR_INVALID: see *ret_error. Or the error of a view. */
int sr_blob_resolve(struct sr_store *store, const Strongroom__Command *command, const char *user,
                    struct sr_arena *arena, enum sr_api_error *ret_error, struct sr_err *err);

/* Apply thread, before the command's first change: sets *ret_error if @put has a blob that cannot
 * be put. */
int sr_blob_check(struct sr_view *view, const Etcdserverpb__PutRequest *put,
                  enum sr_api_error *ret_error, struct sr_err *err);

#endif
