/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists what delete markers hide from a takeover (a restore or a recovery) as losses, which the
 * operator must remove or accept (decision 0215).
 *
 * In a versioned bucket, a plain DELETE adds a marker that hides even a locked object from
 * listings. An attacker could thus hide the newest backups, or the announcement of a later cluster,
 * and the takeover would silently bring back a deleted user or lose a legal hold.
 *
 * This runs after the backups have been read, because the search starts at the last verified ones
 * (storage/backup/takeover/hidden.h). Each loss also sets has_missed_sources, so that the new
 * cluster surveys its targets before it erases anything. Otherwise it could erase a person whose
 * legal hold is in a hidden backup.
 */
#include "cli/offline/takeover.h"
#include "cli/util/output.h"
#include "storage/backup/takeover/hidden.h"

/* SR_EXISTS: something later is hidden. One finding is enough, because the loss and its remedy
 * concern the whole target. */
static int find_hidden(const struct takeover *takeover, const struct takeover_target *target,
                       const Strongroom__Generation *parent, uint64_t *number, struct sr_err *err)
{
    const struct sr_known_backups *known = NULL;
    const struct takeover_read *read = NULL;
    /* This comes first, so that the generation @number is raised even if backups are hidden too.
     * With a lower number, the new cluster would stop when the hidden one is announced again. */
    SR_TRY(sr_hidden_find_announcement(target->backups, parent, number, err));
    /* The takeover can have read the backups of several clusters here. Each has its own last
     * verified backup, after which later ones can be hidden. */
    while ((known = takeover_next_known(takeover, target->settings.url, &read)) != NULL) {
        SR_TRY(sr_hidden_find_backup(target->backups, known, err));
    }
    return SR_OK;
}

static void list_at_target(struct takeover *takeover, const struct takeover_target *target,
                           const Strongroom__Generation *parent, uint64_t *number)
{
    const char *url = target->settings.url;
    struct sr_err err = {0};
    int status = find_hidden(takeover, target, parent, number, &err);
    /* The server or the credentials do not allow the listing. A loss in every takeover would teach
     * operators to accept losses unread, so this is only a warning. Any other failure is a loss.
     * Its error is only the detail, because the consent is a digest of the text, which must not
     * vary. */
    if (sr_hidden_is_unsupported(status)) {
        output_warning("cannot check whether delete markers hide later backups: %s", err.text);
    } else if (status == SR_EXISTS) {
        takeover->has_missed_sources = true;
        losses_add(&takeover->losses, err.text,
                   "%s has later backups or a later cluster behind delete markers: their writes "
                   "and their changes of users, the policy, holds, and erasures are not included",
                   url);
    } else if (status != SR_OK) {
        takeover->has_missed_sources = true;
        losses_add(&takeover->losses, err.text,
                   "%s cannot be checked for delete markers: any changes that they hide are not "
                   "included",
                   url);
    }
}

/* The search only reads, so it includes a target that rejects writes. The takeover uses the backups
 * of such a target too. */
void takeover_list_hidden(struct takeover *takeover, const Strongroom__Generation *parent,
                          uint64_t *number)
{
    for (size_t i = 0; i < takeover->target_count; i++) {
        if (takeover->targets[i].is_readable) { /* otherwise it is a loss of its own */
            list_at_target(takeover, &takeover->targets[i], parent, number);
        }
    }
}
