/* SPDX-License-Identifier: Apache-2.0
 *
 * Saves the progress of the scrub, the slow background check of the database and the Raft log for
 * corruption. Without the file, a node that restarts often would never complete a pass.
 *
 * Losing the file only restarts the pass. So a missing or corrupt one counts as no progress, and a
 * failure to write it is only logged.
 */
#include "node/datadir/scrub_file.h"

#include <fcntl.h>

#include "base/log.h"
#include "node/datadir/message_file.h"

void sr_scrub_file_read(const char *state_dir, struct sr_scrub_progress *ret)
{
    SR_AUTO_PTR(sr_message_free) Strongroom__ScrubFile *file = NULL;
    *ret = (struct sr_scrub_progress){0};
    /* The file is not authenticated, so the key's length is checked before it is copied. */
    if (sr_message_file_read(state_dir, SR_FILE_SCRUB, &strongroom__scrub_file__descriptor, NULL,
                             &file, NULL) != SR_OK ||
        file->key.len > sizeof(ret->store.key)) {
        return;
    }
    ret->completed_ms = file->completed_ms;
    ret->is_running = file->is_running;
    ret->log_below = file->log_below;
    ret->store.table = file->table;
    ret->store.done_bytes = file->done_bytes;
    /* A pass compares two tables by a running balance of hashes, up to a fixed revision. These
     * fields let that comparison continue (storage/mvcc/scrub.h). */
    ret->store.revision = file->revision;
    ret->store.indexed = file->indexed;
    ret->store.compaction = file->compaction;
    ret->store.balance = file->balance;
    ret->store.key_size = (uint32_t)file->key.len;
    /* An empty field has a NULL pointer, which memcpy must not get. */
    if (file->key.len > 0) {
        memcpy(ret->store.key, file->key.data, file->key.len);
    }
}

void sr_scrub_file_write(const char *state_dir, const struct sr_scrub_progress *progress)
{
    struct sr_err err = {0};
    Strongroom__ScrubFile file = STRONGROOM__SCRUB_FILE__INIT;
    file.completed_ms = progress->completed_ms;
    file.is_running = progress->is_running;
    file.log_below = progress->log_below;
    file.table = progress->store.table;
    file.done_bytes = progress->store.done_bytes;
    file.revision = progress->store.revision;
    file.indexed = progress->store.indexed;
    file.compaction = progress->store.compaction;
    file.balance = progress->store.balance;
    file.key = (ProtobufCBinaryData){progress->store.key_size, sr_unconst(progress->store.key)};
    if (sr_message_file_write(state_dir, SR_FILE_SCRUB, &file.base, &err) != SR_OK) {
        sr_log(SR_LOG_WARN, "scrub", "failed to save scrub progress", "reason=\"%s\"", err.text);
    }
}
