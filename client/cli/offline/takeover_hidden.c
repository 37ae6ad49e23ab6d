/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists what delete markers hide from a takeover as losses (storage/backup/takeover/hidden.h).
 */
#include "client/cli/offline/takeover.h"
#include "client/cli/util/output.h"
#include "storage/backup/takeover/hidden.h"

/* SR_EXISTS: something later is hidden. */
static int find_hidden(const struct takeover *takeover, const struct takeover_target *target,
                       const Strongroom__Generation *parent, uint64_t *number, struct sr_err *err)
{
    const struct sr_known_backups *known = NULL;
    const struct takeover_read *read = NULL;
    /* With a lower number, the new cluster would stop when the hidden one is announced again. */
    SR_TRY(sr_hidden_find_announcement(target->backups, parent, number, err));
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

void takeover_list_hidden(struct takeover *takeover, const Strongroom__Generation *parent,
                          uint64_t *number)
{
    for (size_t i = 0; i < takeover->target_count; i++) {
        if (takeover->targets[i].is_readable) { /* otherwise it is a loss of its own */
            list_at_target(takeover, &takeover->targets[i], parent, number);
        }
    }
}
