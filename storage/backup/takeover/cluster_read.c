/* SPDX-License-Identifier: Apache-2.0
 *
 * A successful fetch does not show that a target has no later rows. It reads a backup behind a
 * delete marker only if that has a valid version which the credentials may read. So each fetch is
 * followed by a search for markers after the last backup that it has verified (decision 0215).
 */
#include "storage/backup/takeover/cluster_read.h"

#include <string.h>

#include "base/check.h"

void sr_cluster_read_init(struct sr_cluster_read *read, const struct sr_control_source *source)
{
    sr_check(source->keyring_count <= SR_READ_KEYRINGS_MAX);
    *read = (struct sr_cluster_read){.source = *source};
    for (size_t i = 0; i < 2; i++) {
        if (source->signers[i] != NULL) {
            read->source.signers[i] =
                memcpy(read->signers[i], source->signers[i], SR_SIGNING_BYTES);
        }
    }
    for (size_t i = 0; i < source->keyring_count; i++) {
        read->keyrings[i] = source->keyrings[i];
    }
    read->source.keyrings = read->keyrings;
}

void sr_cluster_read_run(struct sr_cluster_read *read)
{
    struct sr_err err = {0}; /* a call can leave a message here and still succeed */
    read->has_run = true;
    read->failure = read->markers = (struct sr_err){0};
    if (read->is_distrusted) {
        return;
    }
    if (!read->is_known &&
        sr_control_fetch(&read->source, &read->rows, &read->fetched, &err) != SR_OK) {
        read->failure = err;
        if (read->stops_at_failure) {
            return;
        }
    }
    if (sr_delete_markers_find_backup(read->source.targets.list[0], &read->fetched.known, &err) !=
        SR_OK) {
        read->markers = err;
    }
}

void sr_cluster_read_close(struct sr_cluster_read *read)
{
    sr_buf_wipe(&read->rows);
}

void sr_markers_list_loss(const struct sr_err *markers, const char *url, sr_loss_cb each, void *arg)
{
    if (markers->status == SR_EXISTS) {
        each(arg, SR_LOSS(DELETE_MARKERS, markers->text, url));
    } else if (markers->status != SR_OK && !sr_delete_markers_are_unsupported(markers->status)) {
        each(arg, SR_LOSS(UNCHECKED_MARKERS, markers->text, url));
    }
}
