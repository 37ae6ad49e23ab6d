/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads only the audit entries of the newest full backup, and of the incremental ones after it.
 *
 * Usually they continue the staged log, and are appended. But after a long time, the old cluster
 * has moved all staged entries to the targets, and some later ones too. The log of the full backup
 * then replaces the staged one. Its audit state leads to the moved entries, so none is lost.
 *
 * If that full backup is unreadable, the previous one takes its place, and so on. An intruder could
 * otherwise hide all later entries by changing the recovery key, and requesting one backup.
 *
 * A replacement cannot be undone, so that archive is first read once without any effect.
 */
#include "storage/backup/restore/later_audit.h"

#include <string.h>

#include "storage/backup/restore/archive_start.h"
#include "storage/backup/restore/staging_impl.h"
#include "storage/state/audit/audit.h"

struct import {
    struct sr_staged *staged;
    const struct sr_later_audit *later;
    struct sr_archive_audit audit; /* of the current archive */
    struct sr_audit_link at;       /* how far its blocks are verified, in the first reading */
    bool has_failed;               /* the staged state is invalid */
};

static void import_close(struct import *import)
{
    sr_buf_wipe(&import->audit.state);
    sr_buf_wipe(&import->audit.users);
}

static int verify_blocks(void *arg, struct sr_bytes blocks, struct sr_err *err)
{
    struct import *import = arg;
    struct sr_reader reader = sr_reader_of(blocks.data, blocks.size);
    struct sr_audit_block block;
    import->at = import->at.number == 0 ? import->audit.log.base : import->at;
    while (sr_reader_left(&reader) > 0 && sr_audit_block_read(&reader, &block)) {
        SR_TRY(sr_audit_link_advance(&import->at, &block, err));
    }
    return SR_OK;
}

static int append_blocks(void *arg, struct sr_bytes blocks, struct sr_err *err)
{
    struct import *import = arg;
    struct sr_snapshot_writer *writer = import->staged->writer;
    struct sr_reader reader = sr_reader_of(blocks.data, blocks.size);
    int status = sr_snapshot_writer_flush(writer, false, err);
    import->has_failed = status != SR_OK;
    SR_TRY(status);
    status = sr_snapshot_writer_put_audit(writer, &reader, err);
    /* The blocks before a failure stay, and are a valid part of the log. */
    import->staged->state.audit.head = writer->store->apply.audit.head;
    return status;
}

static int read_archive(struct import *import, const struct sr_manifest *manifest,
                        int (*put)(void *arg, struct sr_bytes blocks, struct sr_err *err),
                        struct sr_err *err)
{
    const struct sr_later_audit *later = import->later;
    import->audit.put = put;
    import->audit.arg = import;
    return sr_archive_read_audit(manifest, later->target, later->keyrings, later->keyring_count,
                                 &import->audit, err);
}

/* Returns the last entry that has expired in the staged log. */
static uint64_t staged_expiry(const struct sr_staged *staged)
{
    SR_SHARED const Strongroom__V1__AuditState *state =
        sr_shared_unpack(&strongroom__v1__audit_state__descriptor,
                         staged->audit_state.size > 0
                             ? sr_buf_bytes(&staged->audit_state)
                             : staged->writer->point.system_records[SR_SYSTEM_AUDIT].packed);
    return state != NULL ? sr_audit_moved_span(state).base.number : 0;
}

/* Checks the audit state of the archive before it is used. A compromised signer could make the
 * manifest state another expiry than the archive has. */
static int check_state(const struct import *import, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__AuditState *state = sr_shared_unpack(
        &strongroom__v1__audit_state__descriptor, sr_buf_bytes(&import->audit.state));
    if (state == NULL || state->epoch == 0 || state->policy == NULL) {
        return sr_err_set(err, SR_CORRUPT, "its audit state is malformed");
    }
    if (import->later->is_distrusted &&
        sr_audit_moved_span(state).base.number > staged_expiry(import->staged)) {
        return sr_err_set(err, SR_REJECTED, "the distrusted cluster has pruned its audit log");
    }
    return SR_OK;
}

static int replace_log(struct import *import, const struct sr_manifest *manifest,
                       struct sr_err *err)
{
    import->at = (struct sr_audit_link){0};
    SR_TRY(read_archive(import, manifest, verify_blocks, err));
    SR_TRY(check_state(import, err));
    /* A flush removes the staged blocks, because they precede this base. */
    import->staged->writer->store->apply.audit =
        (struct sr_audit_span){import->audit.log.base, import->audit.log.base};
    int status = read_archive(import, manifest, append_blocks, err);
    import->has_failed = status != SR_OK;
    return status;
}

static int import_archive(struct import *import, const struct sr_manifest *manifest,
                          struct sr_err *err)
{
    struct sr_staged *staged = import->staged;
    const Strongroom__Manifest *body = manifest->body;
    uint64_t head = staged->state.audit.head.number;
    if (body->audit_since > head && body->kind != SR_ARCHIVE_FULL) {
        return sr_err_set(err, SR_NOT_FOUND, "the backups before %s are missing", body->object);
    }
    /* A log that starts here is useless without its audit state, and so is not taken in part. */
    if (body->audit_since > head || head == 0) {
        SR_TRY(replace_log(import, manifest, err));
    } else {
        SR_TRY(read_archive(import, manifest, append_blocks, err));
        if (!sr_audit_link_equal(&staged->state.audit.head, &import->audit.log.head)) {
            return sr_err_set(err, SR_CORRUPT, "%s has another audit log", body->object);
        }
        SR_TRY(check_state(import, err));
    }
    staged->state.audit = import->audit.log;
    sr_buf_wipe(&staged->audit_state);
    sr_buf_wipe(&staged->audit_users);
    staged->audit_state = SR_TAKE(import->audit.state);
    staged->audit_users = SR_TAKE(import->audit.users);
    return SR_OK;
}

/* Imports the steps of @plan that continue the log. Sets @loss to the first failure, unless it has
 * one. */
static int import_plan(struct import *import, const struct sr_plan *plan, struct sr_err *loss,
                       struct sr_err *err)
{
    for (size_t i = 0; i < plan->step_count; i++) {
        const struct sr_manifest *manifest = plan->steps[i];
        struct sr_err cause = {0};
        if (manifest->body->audit_until <= import->staged->state.audit.head.number ||
            import_archive(import, manifest, &cause) == SR_OK) {
            continue;
        }
        if (import->has_failed || sr_target_is_outage(cause.status)) {
            return sr_err_set(err, cause.status, "read the later audit entries: %s", cause.text);
        }
        /* Backups can overlap, so a later one may still continue the log. */
        *loss = loss->status == SR_OK ? cause : *loss;
    }
    return SR_OK;
}

/* Imports the full backup @sequence, and the incremental ones after it. */
static int import_from(struct import *import, uint64_t sequence, struct sr_err *loss,
                       struct sr_err *err)
{
    const struct sr_later_audit *later = import->later;
    struct sr_restore_options options = later->options;
    options.sequence = sequence;
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *plan = NULL;
    struct sr_err cause = {0};
    int status = sr_plan_create(later->target, &options, &plan, &cause);
    if (sr_target_is_outage(status)) {
        return sr_err_set(err, status, "read the later audit entries: %s", cause.text);
    }
    /* The target may have changed since the first plan, so the signer is checked again. */
    return status == SR_OK && strcmp(plan->fingerprint, later->plan->fingerprint) == 0
               ? import_plan(import, plan, loss, err)
               : SR_OK;
}

int sr_staged_add_later_audit(struct sr_staged *staged, const struct sr_later_audit *later,
                              struct sr_err *ret_loss, struct sr_err *err)
{
    SR_AUTO(import_close) struct import import = {.staged = staged, .later = later};
    const struct sr_plan *plan = later->plan;
    SR_TRY(import_plan(&import, plan, ret_loss, err));
    const Strongroom__Manifest *base = sr_plan_base(plan)->body;
    for (size_t i = plan->full_count;
         i-- > 0 && staged->state.audit.head.number < base->audit_until;) {
        if (plan->full[i]->body->index < base->index) {
            base = plan->full[i]->body;
            SR_TRY(import_from(&import, base->sequence, ret_loss, err));
        }
    }
    if (staged->state.audit.head.number >= later->plan->newest->body->audit_until) {
        *ret_loss = (struct sr_err){0};
    } else if (ret_loss->status == SR_OK) {
        (void)sr_err_set(ret_loss, SR_NOT_FOUND, "some of the later backups are missing");
    }
    return SR_OK;
}
