/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives what a takeover states from the facts that its reader has recorded: the losses, which the
 * operator must accept, and the inherited backups, whose contents the new cluster has.
 *
 * Backups that could not be read, or are of another history, are a loss, and are not inherited.
 * Every loss here blocks erasures, until the new cluster's survey has found those backups as an
 * unread remainder. No survey finds backups that are missing, so the new cluster gets a list of
 * those.
 */
#include "storage/backup/takeover/reader.h"
#include "storage/backup/takeover/reader_visit.h"
#include "storage/state/history/time_search.h"

/* ---- Losses ---- */

bool sr_reader_target_is_empty(const struct sr_reader_target *target)
{
    return target->is_in_policy && target->has_nothing;
}

/* Receives the losses of one target, the most serious first. */
struct sink {
    sr_loss_cb each;
    void *arg;
    bool is_promotion; /* it takes only the first */
    size_t count;
};

static void add(void *arg, const struct sr_loss *loss)
{
    struct sink *sink = arg;
    if (sink->count++ == 0 || !sink->is_promotion) {
        sink->each(sink->arg, loss);
    }
}

static void list_access_loss(const struct sr_reader_target *target, struct sink *sink)
{
    const char *url = target->settings.url;
    if (!target->is_readable) {
        add(sink, sink->is_promotion ? SR_LOSS(STANDBY_UNREACHABLE, target->err.text, url)
                                     : SR_LOSS(UNREACHABLE, target->err.text, url));
    } else if (target->err.status != SR_OK) {
        add(sink, SR_LOSS(UNWRITABLE, target->err.text, url));
    } else if (sr_reader_target_is_empty(target)) {
        add(sink,
            sink->is_promotion ? SR_LOSS(STANDBY_EMPTY, NULL, url) : SR_LOSS(EMPTY, NULL, url));
    }
}

/* Another target can have the same changes. So can the backups of a later cluster, which deletes
 * those of its predecessors when they expire, unless its own takeover has found backups missing. */
static bool is_replaced_by(const struct sr_reader_item *item, const struct sr_reader_item *other)
{
    bool is_same_cluster = item->is_of_parent
                               ? other->is_of_parent
                               : other->read.source.cluster_id == item->read.source.cluster_id;
    if (is_same_cluster) {
        return sr_visit_has_reached(other, item->missing);
    }
    return !other->is_of_parent && other->read.fetched.digest_count > 0 &&
           other->read.fetched.missing_count == 0 &&
           (item->is_of_parent || sr_generation_is_higher(&other->generation, &item->generation));
}

static bool lacks_last_backups(const struct sr_reader_item *item)
{
    bool is_lacking = item->missing.revision != 0 && !sr_reader_target_is_empty(item->target);
    for (const struct sr_reader_item *other = item->target->reader->items;
         is_lacking && other != NULL; other = other->next) {
        is_lacking = !is_replaced_by(item, other);
    }
    return is_lacking;
}

/* An honest cluster passes on the forged changes of one from which it has taken over, in its rows
 * and in its subject keys. Their stamps do not show that, because it may have changed a forged
 * policy since, or carried out a forged erasure. So any later cluster that has served counts. */
static bool may_be_heir_of_distrusted(const struct sr_reader_item *item)
{
    const struct sr_takeover_reader *reader = item->target->reader;
    const struct sr_fetched_backups *fetched = &item->read.fetched;
    if (item->is_of_parent || item->read.is_distrusted ||
        (fetched->last_full == 0 && fetched->last_incremental == 0)) {
        return false;
    }
    bool is_later = sr_trust_excludes(&reader->trust, reader->parent.generation.cluster_id);
    for (const struct sr_reader_item *other = reader->items; other != NULL; other = other->next) {
        is_later |= other->read.is_distrusted &&
                    sr_generation_is_higher(&item->generation, &other->generation);
    }
    return is_later;
}

/* The records of a restore's source are the history that the new cluster continues. */
static bool is_of_another_history(const struct sr_reader_item *item)
{
    return item->has_diverged && !(item->target->is_source && item->is_of_parent);
}

static void list_item_loss(const struct sr_reader_item *item, struct sink *sink)
{
    const char *url = item->target->settings.url;
    uint64_t cluster_id = item->read.source.cluster_id;
    struct sr_err failure = item->read.failure;
    if (item->read.is_distrusted) {
        add(sink, SR_LOSS(DISTRUSTED, NULL, cluster_id));
    } else if (failure.status != SR_OK && sink->is_promotion) {
        add(sink, SR_LOSS(STANDBY_UNREADABLE, failure.text, url));
    } else if (failure.status != SR_OK) {
        if (failure.status == SR_KEY) {
            (void)sr_err_prefix(&failure, "pass a later recovery key as --takeover-key");
        }
        add(sink, SR_LOSS(UNREADABLE_BACKUPS, failure.text, url, cluster_id));
    } else if (lacks_last_backups(item)) {
        add(sink, SR_LOSS(MISSING_BACKUPS, NULL, url, cluster_id, item->missing.revision));
    }
    if (is_of_another_history(item)) {
        add(sink, SR_LOSS(DIVERGED_BACKUPS, NULL, url, cluster_id));
    }
    if (may_be_heir_of_distrusted(item)) {
        add(sink, SR_LOSS(DISTRUSTED_INHERITED, NULL, cluster_id));
    }
}

static void list_target_losses(const struct sr_reader_target *target, struct sink *sink)
{
    const struct sr_takeover_reader *reader = target->reader;
    const char *url = target->settings.url;
    list_access_loss(target, sink);
    for (const struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        if (item->target == target && !item->is_abandoned) {
            list_item_loss(item, sink);
        }
    }
    if (sink->is_promotion && target->announces_restore) {
        add(sink, SR_LOSS(STANDBY_SUPERSEDED, NULL, url));
    }
    /* A listing keeps only the highest names, so forged ones can displace a genuine cluster. */
    if (sr_announced_may_omit_higher(&target->announced, &reader->parent.generation)) {
        add(sink, SR_LOSS(TOO_MANY_ANNOUNCEMENTS, NULL, url));
    }
    if (target->is_readable) { /* otherwise the first loss covers whatever is hidden */
        sr_markers_list_loss(&target->markers, url, add, sink);
    }
    if (target->is_readable && target->end_err.status != SR_OK) {
        add(sink, SR_LOSS(UNCHECKED_END, target->end_err.text, url));
    }
}

void sr_takeover_reader_list_losses(const struct sr_takeover_reader *reader, sr_loss_cb each,
                                    void *arg)
{
    for (size_t i = 0; i < reader->target_count; i++) {
        struct sink sink = {
            .each = each, .arg = arg, .is_promotion = reader->parent.standby != NULL};
        list_target_losses(reader->targets[i], &sink);
    }
    if (reader->has_moved_too_often) {
        each(arg, SR_LOSS(MOVED_TOO_OFTEN, NULL));
    }
}

/* ---- What the new cluster has ---- */

/* Whether the new cluster has all records of these backups. A wrong "yes" would let it delete their
 * only keys. Two histories can use the same revision, so the commit time must match too, except for
 * the backups that were restored. */
static bool has_records(const struct sr_reader_item *item, const struct sr_reader_history *history)
{
    const struct sr_fetched_backups *fetched = &item->read.fetched;
    bool is_restored = item->target->is_source && item->is_of_parent;
    if (history->revision != 0 && fetched->revision == history->revision &&
        (is_restored || fetched->commit_ms == history->commit_ms)) {
        return true;
    }
    return sr_history_has(history->store, fetched->revision, fetched->commit_ms);
}

/* Leaves the parent's end to the surveys, unless it was compared at every target that the parent
 * has used. One would not do, because it may have lagged behind the others. */
static void list_unchecked_end(const struct sr_takeover_reader *reader,
                               struct sr_inherited *inherited)
{
    Strongroom__UncheckedEnd end = STRONGROOM__UNCHECKED_END__INIT;
    end.cluster_id = reader->parent.generation.cluster_id;
    end.revision = reader->parent.revision;
    end.index = reader->parent.reached_index;
    size_t unchecked = 0;
    for (size_t i = 0; i < reader->target_count; i++) {
        unchecked += reader->targets[i]->is_in_policy;
    }
    for (const struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        const struct sr_fetched_backups *fetched = &item->read.fetched;
        if (item->is_of_parent) {
            end.revision = fetched->revision > end.revision ? fetched->revision : end.revision;
            end.index = fetched->index > end.index ? fetched->index : end.index;
            unchecked -= item->target->is_in_policy && item->is_compared &&
                         !sr_reader_target_is_empty(item->target);
        }
    }
    if (unchecked > 0) {
        sr_inherited_add_unchecked(inherited, (Strongroom__UncheckedEnd *[]){&end}, 1);
    }
}

void sr_takeover_reader_list_inherited(const struct sr_takeover_reader *reader,
                                       const struct sr_reader_history *history,
                                       struct sr_inherited *inherited)
{
    for (const struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        if (item->read.fetched.digest_count > 0 && !is_of_another_history(item)) {
            sr_inherited_add_fetched(inherited, &item->read.fetched, has_records(item, history));
        }
        if (lacks_last_backups(item)) {
            sr_inherited_add_missing(inherited, &item->read.source.cluster_id, 1);
        }
        /* The caller has the parent's list, which may be later than that of its backups. */
        if (!item->is_of_parent) {
            sr_inherited_add_missing(inherited, item->read.fetched.missing_backups_of,
                                     item->read.fetched.missing_count);
        }
    }
    list_unchecked_end(reader, inherited);
}

void sr_takeover_reader_list_erasures(const struct sr_takeover_reader *reader, uint64_t cluster_id,
                                      struct sr_buf *out)
{
    for (const struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        if (item->read.source.cluster_id == cluster_id) {
            sr_buf_append(out, item->erasures.data, item->erasures.size);
        }
    }
    sr_control_merge(out);
}
