/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the control rows in the backups of one cluster at one target, and determines whether they
 * are complete. This is the unit of work of the reader (reader.h). `takeover merge` uses it
 * directly, because the running cluster's catalog already names the target and the clusters.
 *
 * Use an object on one thread at a time.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_CLUSTER_READ_H
#define SR_STORAGE_BACKUP_TAKEOVER_CLUSTER_READ_H

#include "storage/backup/takeover/control_fetch.h"
#include "storage/backup/takeover/loss.h"

/* The keys that sign a takeover, and those that decrypt its source. */
#define SR_READ_KEYRINGS_MAX (SR_TAKEOVER_SIGNATURES_MAX + SR_RECOVERY_KEYS_MAX)

struct sr_cluster_read {
    /* The caller may change these before a run. */
    struct sr_control_source source;
    /* The caller has these rows already, and has set fetched. Only their completeness is checked.
     */
    bool is_known;
    bool is_distrusted; /* nothing is read */
    /* After a failed fetch, no backup is verified, so the search for delete markers would list all
     * of them. A caller with a deadline skips it. */
    bool stops_at_failure;

    /* The results of the last run. Even after a failure, the rows are authentic and worth merging.
     */
    bool has_run;
    struct sr_buf rows; /* an unmerged list, which has password hashes */
    struct sr_fetched_backups fetched;
    struct sr_err failure; /* as from sr_control_fetch */
    struct sr_err markers; /* as from sr_delete_markers_find_backup */

    /* Private. */
    uint8_t signers[2][SR_SIGNING_BYTES];
    struct sr_archive_keyring keyrings[SR_READ_KEYRINGS_MAX];
};

/* Copies @source, with its signers and its list of keyrings. The connections and the private keys
 * stay borrowed. @read must not move afterward. */
void sr_cluster_read_init(struct sr_cluster_read *read, const struct sr_control_source *source);
/* Blocks. It may be repeated. */
void sr_cluster_read_run(struct sr_cluster_read *read);
void sr_cluster_read_close(struct sr_cluster_read *read);

/* Calls @each with the loss, if any, that follows from a search for delete markers at @url with the
 * result @markers. A target that does not support the search has none
 * (sr_delete_markers_are_unsupported).
 */
void sr_markers_list_loss(const struct sr_err *markers, const char *url, sr_loss_cb each,
                          void *arg);

#endif
