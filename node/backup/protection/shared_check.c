/* SPDX-License-Identifier: Apache-2.0
 *
 * A member repeats its report with each new evidence, and clears it once it sees all backups. Any
 * member clears a report that is no longer repeated, because its author may have been removed.
 */
#include "node/backup/protection/shared_check.h"

#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "node/backup/erasure/connections.h"
#include "proto/command.h"

/* Evidence takes a check of each of two members, and either may be late. */
#define QUIET_CHECKS_TO_CLEAR 3

static bool includes(const uint64_t sequences[SR_SHARED_CHECK_SEQUENCES], uint64_t sequence)
{
    bool is_included = false;
    for (size_t i = 0; i < SR_SHARED_CHECK_SEQUENCES; i++) {
        is_included = is_included || sequences[i] == sequence;
    }
    return is_included;
}

void sr_shared_check_add_missing(struct sr_shared_check *check,
                                 const Strongroom__BackupEntry *entry)
{
    check->has_evidence |= entry->missing_ms == 0 && includes(check->flagged, entry->sequence);
    check->missed[check->missed_count++ % SR_SHARED_CHECK_SEQUENCES] = entry->sequence;
}

/* Only the catalog shows that a report has succeeded. After one that has failed, the lack of the
 * flag would pass for evidence. */
static void remember_flagged(struct sr_shared_check *check,
                             const Strongroom__BackupCatalog *catalog, const char *target)
{
    size_t count = 0;
    memset(check->flagged, 0, sizeof(check->flagged));
    for (size_t i = 0; i < catalog->n_entry && count < SR_SHARED_CHECK_SEQUENCES; i++) {
        const Strongroom__BackupEntry *entry = catalog->entry[i];
        if (entry->missing_ms != 0 && strcmp(entry->target, target) == 0 &&
            includes(check->missed, entry->sequence)) {
            check->flagged[count++] = entry->sequence;
        }
    }
    memset(check->missed, 0, sizeof(check->missed));
    check->missed_count = 0;
}

/* An empty @member clears the report. After a failure, the next check tries again. */
static void propose(const struct sr_backup_context *context, const char *target, const char *member)
{
    Strongroom__BackupUnshared report = STRONGROOM__BACKUP_UNSHARED__INIT;
    report.target = sr_unconst(target);
    report.member = sr_unconst(member);
    report.now_ms = member[0] != 0 ? sr_clock_wall_ms() : 0;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(UNSHARED, unshared, &report);
    /* A member of 0.9.0 would fail on the command. */
    if (sr_keys_are_protected(context)) {
        (void)context->env.change(context->env.arg, &change);
    }
}

void sr_shared_check_finish(struct sr_shared_check *check, const struct sr_backup_context *context,
                            const char *target)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, target, SR_ARCHIVE_FULL);
    uint64_t reported_ms = chain != NULL ? chain->unshared_ms : 0;
    bool is_repaired = reported_ms != 0 && check->missed_count == 0 &&
                       strcmp(chain->unshared_member, context->member_name) == 0;
    remember_flagged(check, catalog, target);
    check->quiet = reported_ms != 0 && reported_ms == check->reported_ms ? check->quiet + 1 : 0;
    check->reported_ms = reported_ms;
    if (check->has_evidence) {
        sr_log(SR_LOG_ERROR, "backup",
               "a target is not shared: this member does not see backups that another one sees",
               "target=%s hint=\"mount the same storage on every member, or make the endpoint lead "
               "to one server\"",
               target);
        propose(context, target, context->member_name);
    } else if (is_repaired || check->quiet >= QUIET_CHECKS_TO_CLEAR) {
        propose(context, target, "");
    }
    check->has_evidence = false;
}
