/* SPDX-License-Identifier: Apache-2.0
 *
 * Selects the prefix and first sequence of a new chain (prefix.h). The claim holder scans the
 * target and records the choice in the catalog, so that all members use the same one.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/backup/attempt.h"
#include "node/backup/prefix.h"
#include "proto/command.h"
#include "storage/encryption/aead.h"

static int propose_prefix(const struct sr_backup_job *job, const Strongroom__BackupClaim *claim,
                          uint64_t prefix_id, uint64_t after, struct sr_err *err)
{
    Strongroom__BackupSetPrefix request = STRONGROOM__BACKUP_SET_PREFIX__INIT;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(SET_PREFIX, set_prefix, &request);
    request.number = claim->number;
    request.prefix_id = prefix_id;
    request.after_sequence = after;
    enum sr_api_error error = job_propose(job, &change);
    return error == SR_API_NONE ? SR_OK : sr_err_set(err, SR_AGAIN, "%s", sr_api_error_text(error));
}

/* Moves the chain to its own prefix, with a random ID. */
static int choose_new_prefix(const struct sr_backup_job *job, const Strongroom__BackupClaim *claim,
                             uint64_t foreign_id, struct sr_err *err)
{
    uint64_t prefix_id = 0;
    sr_random_bytes(&prefix_id, sizeof(prefix_id));
    prefix_id |= 1;
    SR_TRY(propose_prefix(job, claim, prefix_id, 0, err));
    sr_log(SR_LOG_WARN, "backup",
           "target contains backups of another cluster; using a separate prefix",
           "target=%s theirs=%016" PRIx64 " ours=%016" PRIx64, job->config->name, foreign_id,
           prefix_id);
    return SR_OK;
}

int attempt_select_prefix(const struct attempt *attempt, struct sr_err *err)
{
    const struct sr_backup_job *job = attempt->job;
    const Strongroom__BackupCatalog *catalog = attempt->catalog;
    const char *name = job->config->name;
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, name, job->kind);
    struct sr_prefix_contents found = {0};
    if (chain == NULL || chain->last_sequence != 0 || chain->prefix_id != 0) {
        return SR_OK;
    }
    SR_TRY(sr_prefix_scan(job->target, attempt->prefix_id, job->kind, catalog, &found, err));
    if (found.has_foreign) {
        return choose_new_prefix(job, attempt->claim, attempt->prefix_id, err);
    }
    return propose_prefix(job, attempt->claim, attempt->prefix_id, found.highest, err);
}
