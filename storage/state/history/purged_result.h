/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the stored result of a write from returning a purged value to a retry. Apply thread.
 */
#ifndef SR_STORAGE_STATE_HISTORY_PURGED_RESULT_H
#define SR_STORAGE_STATE_HISTORY_PURGED_RESULT_H

#include "proto/command.pb-c.h"
#include "storage/mvcc/mvcc.h"
#include "storage/mvcc/store.h"

/* @outcome is the decrypted result of the first attempt of @command, and @view has a later purge.
 * If that may have removed one of its values, this wipes its body, and sets its error to
 * SR_API_RESULT_NOT_STORED. It costs one lookup for each record, and fails only as the view does.
 */
int sr_purged_result_withhold(struct sr_view *view, const Strongroom__Command *command,
                              struct sr_outcome *outcome, struct sr_err *err);

#endif
