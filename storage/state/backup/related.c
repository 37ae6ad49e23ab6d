/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands about related clusters, and a promotion, to the backup catalog.
 *
 *    reported ──adopt──► adopted ──a member rejects the request──► reported
 */
#include "storage/state/backup/related.h"

#include <string.h>

#include "base/check.h"
#include "proto/message.h"
#include "storage/state/backup/backup_command.h"

/* The next catalog, with copies of its related clusters. It borrows all strings. */
struct next {
    Strongroom__BackupCatalog catalog;
    Strongroom__BackupRelated related[SR_BACKUP_RELATED_MAX];
};

static char no_text[1];

static void next_init(struct next *next, const Strongroom__BackupCatalog *catalog)
{
    sr_check(catalog->n_related <= SR_BACKUP_RELATED_MAX);
    next->catalog = *catalog;
    for (size_t i = 0; i < catalog->n_related; i++) {
        next->related[i] = *catalog->related[i];
    }
}

static void next_pack(struct next *next, struct sr_buf *ret_packed)
{
    Strongroom__BackupRelated *pointers[SR_BACKUP_RELATED_MAX];
    Strongroom__BackupCatalog catalog = next->catalog;
    for (size_t i = 0; i < catalog.n_related; i++) {
        pointers[i] = &next->related[i];
    }
    catalog.related = pointers;
    catalog.epoch++;
    sr_message_append(ret_packed, &catalog.base);
}

/* Returns the entry, which is added if necessary. NULL: the list is full. */
static Strongroom__BackupRelated *edit_related(struct next *next, char *target, uint64_t cluster_id)
{
    for (size_t i = 0; i < next->catalog.n_related; i++) {
        if (next->related[i].cluster_id == cluster_id &&
            strcmp(next->related[i].target, target) == 0) {
            return &next->related[i];
        }
    }
    if (next->catalog.n_related == SR_BACKUP_RELATED_MAX) {
        return NULL;
    }
    Strongroom__BackupRelated *related = &next->related[next->catalog.n_related++];
    strongroom__backup_related__init(related);
    related->target = target;
    related->cluster_id = cluster_id;
    return related;
}

/* ---- Commands ---- */

static enum sr_api_error apply_report(struct next *next, const Strongroom__BackupRelated *report)
{
    const Strongroom__BackupChain *chain =
        sr_backup_chain(&next->catalog, report->target, SR_ARCHIVE_FULL);
    if (chain == NULL || report->cluster_id == 0 || report->cluster_id == chain->prefix_id ||
        strlen(report->error) > SR_BACKUP_REASON_BYTES_MAX) {
        return SR_API_BACKUP_INVALID;
    }
    Strongroom__BackupRelated *related = edit_related(next, report->target, report->cluster_id);
    if (related == NULL) {
        return SR_API_BACKUP_CATALOG_FULL;
    }
    related->is_predecessor = related->is_predecessor || report->is_predecessor;
    related->backups = report->backups;
    related->newest_ms =
        report->newest_ms > related->newest_ms ? report->newest_ms : related->newest_ms;
    /* A report about an earlier request has no bearing on the current one. */
    if (related->adopted && report->requests == related->requests) {
        bool is_handled = report->handled == related->requests;
        related->error = report->error;
        related->handled = is_handled ? report->handled : related->handled;
        related->adopted = !is_handled || report->error[0] == 0;
    }
    return SR_API_NONE;
}

static enum sr_api_error apply_adopt(struct next *next, const Strongroom__BackupAdopt *adopt)
{
    for (size_t i = 0; i < adopt->n_cluster_id; i++) {
        bool is_known = false;
        for (size_t k = 0; k < next->catalog.n_related; k++) {
            Strongroom__BackupRelated *related = &next->related[k];
            if (related->cluster_id == adopt->cluster_id[i]) {
                is_known = true;
                related->requests++;
                related->adopted = true;
                related->retire = adopt->retire;
                related->forced = related->forced || adopt->forced;
                related->forced_until_ms =
                    adopt->forced ? adopt->forced_until_ms : related->forced_until_ms;
                related->error = no_text;
            }
        }
        if (!is_known) {
            return SR_API_BACKUP_NOT_FOUND;
        }
    }
    return adopt->n_cluster_id > 0 ? SR_API_NONE : SR_API_BACKUP_INVALID;
}

/* An adoption that was rejected meanwhile is not revived. */
static enum sr_api_error apply_retire(struct next *next, const Strongroom__BackupAdopt *retire)
{
    enum sr_api_error error = SR_API_BACKUP_NOT_FOUND;
    for (size_t i = 0; i < retire->n_cluster_id; i++) {
        for (size_t k = 0; k < next->catalog.n_related; k++) {
            Strongroom__BackupRelated *related = &next->related[k];
            if (related->cluster_id == retire->cluster_id[i] && related->adopted) {
                related->requests++;
                related->retire = true;
                error = SR_API_NONE;
            }
        }
    }
    return error;
}

static enum sr_api_error apply_confirm(struct next *next, ProtobufCBinaryData key)
{
    if (key.len != SR_SIGNING_BYTES ||
        memcmp(key.data, next->catalog.public_key.data, SR_SIGNING_BYTES) != 0) {
        return SR_API_BACKUP_NOT_FOUND; /* it was rotated again */
    }
    next->catalog.unconfirmed_keys = 0;
    return SR_API_NONE;
}

enum sr_api_error sr_backup_execute_related(const Strongroom__BackupCatalog *catalog,
                                            const Strongroom__BackupChange *command,
                                            struct sr_buf *ret_packed)
{
    struct next next;
    next_init(&next, catalog);
    enum sr_api_error error =
        command->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_ADOPT
            ? apply_adopt(&next, command->adopt)
        : command->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_RETIRE
            ? apply_retire(&next, command->retire)
        : command->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_CONFIRM_KEY
            ? apply_confirm(&next, command->confirm_key)
            : apply_report(&next, command->report_related);
    if (error == SR_API_NONE) {
        next_pack(&next, ret_packed);
    }
    return error;
}

/* ---- A promotion ---- */

/* A promotion cannot fail, so a full list loses its oldest entry. */
static void add_predecessor(struct next *next, char *target, uint64_t cluster_id)
{
    if (edit_related(next, target, cluster_id) == NULL) {
        next->catalog.n_related--;
        memmove(next->related, next->related + 1, sizeof(next->related) - sizeof(next->related[0]));
    }
    edit_related(next, target, cluster_id)->is_predecessor = true;
}

/* An empty chain stays, so that erasures and the audit log still wait for its target. Its counters
 * continue, because they include the uses of the secret. */
static Strongroom__BackupChain restart_chain(const Strongroom__BackupChain *old)
{
    Strongroom__BackupChain chain = STRONGROOM__BACKUP_CHAIN__INIT;
    chain.target = old->target;
    chain.kind = old->kind;
    chain.claimed_sequence = old->claimed_sequence;
    chain.completed = old->completed;
    chain.failed = old->failed;
    return chain;
}

void sr_backup_execute_promotion(const Strongroom__BackupCatalog *catalog,
                                 const Strongroom__Promotion *promotion, struct sr_buf *ret_packed)
{
    struct next next;
    Strongroom__BackupChain chains[SR_BACKUP_CHAINS_MAX];
    Strongroom__BackupChain *pointers[SR_BACKUP_CHAINS_MAX];
    next_init(&next, catalog);
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *old = catalog->chain[i];
        add_predecessor(&next, old->target, promotion->from_cluster_id);
        if (old->prefix_id != 0) {
            add_predecessor(&next, old->target, old->prefix_id);
        }
        chains[i] = restart_chain(old);
        pointers[i] = &chains[i];
    }
    next.catalog.chain = pointers;
    next.catalog.n_claim = 0;
    next.catalog.n_entry = 0;
    next.catalog.awaits_rotation = true;
    next_pack(&next, ret_packed);
}
