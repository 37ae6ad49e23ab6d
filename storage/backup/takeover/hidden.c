/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the delete markers after the last known backup of each kind, and stops at the first that
 * matters. So the cost does not grow with the number of earlier backups.
 */
#include "storage/backup/takeover/hidden.h"

#include "storage/backup/manifest.h"
#include "storage/backup/takeover/announcement.h"

#define IS_HIDDEN " is behind a delete marker: remove the markers (docs/operations/targets.md)"

/* Changes of access add no revision, so a backup of the same revision can be later. */
static int stop_at_later(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    const int64_t *revision = arg;
    struct sr_object_parts parts;
    if (sr_object_parse(object->name, &parts) && parts.type == SR_OBJECT_MANIFEST &&
        parts.revision >= *revision) {
        return sr_err_set(err, SR_EXISTS, "%s" IS_HIDDEN, object->name);
    }
    return SR_OK;
}

static int find_of_kind(struct sr_target *target, const struct sr_known_backups *known,
                        enum sr_archive_kind kind, uint64_t last_sequence, struct sr_err *err)
{
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    char after[SR_OBJECT_NAME_BYTES_MAX];
    int64_t revision = known->revision;
    sr_object_prefix(known->cluster_id, kind, prefix);
    /* No manifest of the next sequence sorts before this archive. */
    sr_object_name(known->cluster_id, kind, last_sequence + 1, 0, SR_OBJECT_ARCHIVE, after);
    return sr_target_list_hidden(target, prefix, after, stop_at_later, &revision, err);
}

int sr_hidden_find_backup(struct sr_target *target, const struct sr_known_backups *known,
                          struct sr_err *err)
{
    SR_TRY(find_of_kind(target, known, SR_ARCHIVE_FULL, known->last_full, err));
    return find_of_kind(target, known, SR_ARCHIVE_INCREMENTAL, known->last_incremental, err);
}

int sr_hidden_find_announcement(struct sr_target *target, const Strongroom__Generation *own,
                                uint64_t *number, struct sr_err *err)
{
    Strongroom__Generation highest = *own;
    char text[SR_GENERATION_TEXT_BYTES];
    SR_TRY(sr_announcements_raise_to_hidden(target, &highest, err));
    if (!sr_generation_is_higher(&highest, own)) {
        return SR_OK;
    }
    if (number != NULL && highest.number > *number) {
        *number = highest.number;
    }
    return sr_err_set(err, SR_EXISTS, "the announcement of %s" IS_HIDDEN,
                      sr_generation_text(&highest, text));
}
