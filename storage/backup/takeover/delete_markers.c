/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds later backups and announcements of later clusters behind delete markers (decision 0215). In
 * a versioned bucket, a plain DELETE adds such a marker, which hides even a locked object from
 * ordinary listings. An attacker could thus make a restore miss a legal hold, or the deletion of a
 * user.
 *
 * Lifecycle rules leave markers on old backups, which do not matter. So the search starts after the
 * last verified backup of each kind, and its cost does not grow with the number of earlier ones. It
 * does not start after the last visible name, which the attacker could have added.
 *
 * A finding gives SR_EXISTS. One hidden backup ends the search, because the remedy concerns the
 * whole target. Hidden objects are not read, because some of their versions may be forged. The
 * operator removes the markers instead, or accepts the loss, so a forged name cannot prevent a
 * takeover. A target without versions has no markers, and passes.
 */
#include "storage/backup/takeover/delete_markers.h"

#include "storage/backup/manifest.h"
#include "storage/backup/takeover/announcement.h"

#define IS_HIDDEN " is behind a delete marker: %s (docs/operations/targets.md)"

struct search {
    const struct sr_target *target;
    int64_t revision; /* of the last verified backup */
};

static const char *remedy_at(const struct sr_target *target)
{
    return sr_target_remedies(sr_target_title(target))->hidden;
}

/* Changes of access add no revision, so a backup of the same revision can be later. Only manifests
 * count, because an archive without one is not a complete backup. */
static int stop_at_later(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    const struct search *search = arg;
    struct sr_object_parts parts;
    /* The sequence number alone would not do. If all backups of one kind have expired, the search
     * starts at their first marker, and only the revision shows that they are old. */
    if (sr_object_parse(object->name, &parts) && parts.type == SR_OBJECT_MANIFEST &&
        parts.revision >= search->revision) {
        return sr_err_set(err, SR_EXISTS, "%s" IS_HIDDEN, object->name, remedy_at(search->target));
    }
    return SR_OK;
}

static int find_of_kind(struct sr_target *target, const struct sr_known_backups *known,
                        enum sr_archive_kind kind, uint64_t last_sequence, struct sr_err *err)
{
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    char after[SR_OBJECT_NAME_BYTES_MAX];
    struct search search = {target, known->revision};
    sr_object_prefix(known->cluster_id, kind, prefix);
    /* The listing starts after this name, which need not exist. It has the lowest revision, and an
     * archive sorts before its manifest, so no manifest of the next sequence number is missed. */
    sr_object_name(known->cluster_id, kind, last_sequence + 1, 0, SR_OBJECT_ARCHIVE, after);
    return sr_target_list_hidden(target, prefix, after, stop_at_later, &search, err);
}

int sr_delete_markers_find_backup(struct sr_target *target, const struct sr_known_backups *known,
                                  struct sr_err *err)
{
    /* Each kind has its own prefix and sequence numbers. */
    SR_TRY(find_of_kind(target, known, SR_ARCHIVE_FULL, known->last_full, err));
    return find_of_kind(target, known, SR_ARCHIVE_INCREMENTAL, known->last_incremental, err);
}

/* An announcement shows that a cluster of a higher generation has replaced an earlier one. Hiding
 * it would make a takeover overlook that cluster and its backups. This search does not stop at the
 * first finding, because @number must reach the highest. */
int sr_delete_markers_find_announcement(struct sr_target *target, const Strongroom__Generation *own,
                                        uint64_t *number, struct sr_err *err)
{
    Strongroom__Generation highest = *own;
    char text[SR_GENERATION_TEXT_BYTES];
    SR_TRY(sr_announcements_raise_to_hidden(target, &highest, err));
    if (!sr_generation_is_higher(&highest, own)) {
        return SR_OK;
    }
    /* The new cluster must be numbered above the hidden one, even if the operator accepts the loss.
     * Otherwise it would stop as soon as that announcement is visible again. */
    if (highest.number > *number) {
        *number = highest.number;
    }
    return sr_err_set(err, SR_EXISTS, "the announcement of %s" IS_HIDDEN,
                      sr_generation_text(&highest, text), remedy_at(target));
}

int sr_delete_markers_each_omitted(struct sr_target *target, uint64_t store_id,
                                   const struct sr_announced *announced, sr_generation_cb each,
                                   void *arg, struct sr_err *err)
{
    /* A full list has only the highest names, and those may all be forged. */
    if (announced->count == SR_ANNOUNCED_MAX) {
        SR_TRY(sr_announcements_each(target, store_id, each, arg, err));
    }
    int status = sr_announcements_each_hidden(target, store_id, each, arg, err);
    return sr_delete_markers_are_unsupported(status) ? SR_OK : status;
}
