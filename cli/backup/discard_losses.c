/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the holds, and finds with Erasure.Resolve which of their subjects the cluster has.
 *
 * Resolve scans the subjects in order, and its page token is the key at which it continues. A full
 * scan for each batch of IDs would take 25 scans for 100,000 holds. The holds have the same order,
 * so each call starts at the next held subject instead. All calls together pass the store about
 * once, and a few holds take a few calls. A subject that a call misses is listed as a loss.
 */
#include "cli/backup/discard_losses.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/erasure/hold.h"
#include "cli/policy/policy.h"
#include "cli/util/progress.h"
#include "proto/backup_service.pb-c.h"
#include "proto/erasure.pb-c.h"
#include "proto/message.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/control/values.h"

#define BATCH_HOLDS      256 /* about as many subjects as one page of Resolve passes */
#define PRINTED_MAX      20
#define SUBJECT_ID_BYTES (SR_CONTROL_ID_BYTES - 1)

struct held_subject {
    size_t offset, size; /* of its name in held_subjects.names */
    bool is_present;     /* the cluster has a version of one of its records */
};

struct held_subjects {
    struct sr_buf names;
    struct sr_buf list; /* of struct held_subject, in the order of the names */
    size_t count;
    size_t prefixes; /* the holds on prefixes, which the list omits */
};

static void held_subjects_close(struct held_subjects *held)
{
    sr_buf_close(&held->names);
    sr_buf_close(&held->list);
}

static struct held_subject *subject_at(const struct held_subjects *held, size_t index)
{
    return (struct held_subject *)(void *)held->list.data + index;
}

static struct sr_bytes name_at(const struct held_subjects *held, size_t index)
{
    const struct held_subject *subject = subject_at(held, index);
    return (struct sr_bytes){held->names.data + subject->offset, subject->size};
}

static void add_hold(void *arg, const Strongroom__V1__LegalHold *hold)
{
    struct held_subjects *held = arg;
    if (hold->is_prefix) {
        held->prefixes++;
        return;
    }
    if (held->count > 0 &&
        sr_bytes_equal(name_at(held, held->count - 1), sr_bytes_from(hold->subject))) {
        return; /* another case holds the same subject */
    }
    struct held_subject subject = {.offset = held->names.size, .size = hold->subject.len};
    sr_buf_append(&held->names, hold->subject.data, hold->subject.len);
    sr_buf_append(&held->list, &subject, sizeof(subject));
    held->count++;
}

/* ---- Finding the subjects ---- */

static int compare_ids(const void *a, const void *b)
{
    return memcmp(((const ProtobufCBinaryData *)a)->data, ((const ProtobufCBinaryData *)b)->data,
                  SUBJECT_ID_BYTES);
}

/* Whether @key sorts after all keys of @subject. */
static bool is_after(struct sr_bytes key, struct sr_bytes subject)
{
    return memcmp(key.data, subject.data, key.size < subject.size ? key.size : subject.size) > 0;
}

static void mark_present(struct held_subjects *held, size_t first, size_t end, struct sr_bytes name)
{
    for (size_t i = first; i < end; i++) {
        if (sr_bytes_compare(name_at(held, i), name) == 0) {
            subject_at(held, i)->is_present = true;
            return;
        }
    }
}

/* Sets is_present of the subjects from @first to before @end, which are at most BATCH_HOLDS. */
static void resolve_batch(struct command_context *ctx, struct held_subjects *held, size_t first,
                          size_t end)
{
    uint8_t row_ids[BATCH_HOLDS][SR_CONTROL_ID_BYTES];
    ProtobufCBinaryData ids[BATCH_HOLDS];
    Strongroom__V1__ResolveRequest request = STRONGROOM__V1__RESOLVE_REQUEST__INIT;
    request.ids = ids;
    request.n_ids = end - first;
    for (size_t i = 0; i < request.n_ids; i++) {
        sr_control_id(SR_CONTROL_KIND(ERASURE), name_at(held, first + i), row_ids[i]);
        ids[i] = (ProtobufCBinaryData){SUBJECT_ID_BYTES, row_ids[i] + 1};
    }
    qsort(ids, request.n_ids, sizeof(ids[0]), compare_ids);

    SR_AUTO(sr_buf_close) struct sr_buf token = {0};
    for (size_t next = first; next < end;) {
        bool skips = sr_bytes_compare(name_at(held, next), sr_buf_bytes(&token)) > 0;
        request.page_token = sr_binary_from(skips ? name_at(held, next) : sr_buf_bytes(&token));
        sr_arena_reset(&ctx->remote.arena);
        const Strongroom__V1__ResolveResponse *response =
            command_call(ctx, SR_METHOD_ERASURE_RESOLVE, REMOTE_READ, &request.base);
        for (size_t i = 0; i < response->n_subjects; i++) {
            mark_present(held, next, end, sr_bytes_from(response->subjects[i]));
        }
        if (response->next_page_token.len == 0) {
            return;
        }
        sr_buf_clear(&token);
        sr_buf_append(&token, response->next_page_token.data, response->next_page_token.len);
        while (next < end && is_after(sr_buf_bytes(&token), name_at(held, next))) {
            next++;
        }
    }
}

/* ---- Consent ---- */

static void list_losses(const struct held_subjects *held, uint64_t cluster_id,
                        struct losses *losses)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    size_t count = 0;
    for (size_t i = 0; i < held->count; i++) {
        struct sr_bytes name = name_at(held, i);
        if (subject_at(held, i)->is_present) {
            continue;
        }
        sr_buf_clear(&text);
        (void)text_escape((struct strongroom_bytes){(const char *)name.data, name.size}, false,
                          &text);
        sr_buf_append_u8(&text, 0);
        /* The digest covers every name in full, although a printed line can be truncated. */
        losses_add_unprinted(losses, (const char *)text.data);
        if (++count <= PRINTED_MAX) {
            losses_add(losses, NULL,
                       "%s has a legal hold, but no records here: any that cluster %016" PRIx64
                       " has become unreadable",
                       (const char *)text.data, cluster_id);
        }
    }
    if (count > PRINTED_MAX) {
        losses_add(losses, NULL, "%zu more held subjects have no records here, %zu in total",
                   count - PRINTED_MAX, count);
    }
    if (held->count > count) {
        losses_add(losses, NULL,
                   "%zu held subjects have records here: any further ones that only cluster "
                   "%016" PRIx64 " has become unreadable",
                   held->count - count, cluster_id);
    }
    if (held->prefixes > 0) {
        losses_add(losses, NULL,
                   "%zu legal holds cover prefixes: any subjects or records there that only "
                   "cluster %016" PRIx64 " has become unreadable",
                   held->prefixes, cluster_id);
    }
}

/* Lists the backups of @cluster_id whose changes of access this cluster may lack. */
static void list_unread(struct command_context *ctx, uint64_t cluster_id, struct losses *losses)
{
    Strongroom__V1__BackupStatusRequest request = STRONGROOM__V1__BACKUP_STATUS_REQUEST__INIT;
    const Strongroom__V1__BackupStatusResponse *status =
        command_call(ctx, SR_METHOD_BACKUP_STATUS, REMOTE_READ, &request.base);
    const Strongroom__BackupCatalog *catalog = status->catalog;
    bool is_unread = false;
    for (size_t i = 0; catalog != NULL && i < catalog->n_superseded; i++) {
        is_unread |= catalog->superseded[i]->cluster_id == cluster_id &&
                     sr_backup_remainder(catalog, catalog->superseded[i]) == SR_REMAINDER_UNREAD;
    }
    if (is_unread) {
        losses_add(losses, "to keep them, first run `strongroom takeover merge`",
                   "the backups of cluster %016" PRIx64
                   " are unread: their legal holds and other changes of access are lost",
                   cluster_id);
    }
    if (catalog != NULL && sr_backup_has_missing(catalog, cluster_id)) {
        losses_add(losses, "first place those holds again, with `strongroom hold place`",
                   "the last backups of cluster %016" PRIx64
                   " are missing: erasures continue without any legal holds that they had",
                   cluster_id);
    }
}

int discard_list_losses(struct command_context *ctx, uint64_t cluster_id, struct losses *losses,
                        uint64_t *ret_hold_digest)
{
    SR_AUTO(held_subjects_close) struct held_subjects held = {0};
    /* The digest is read first, so the server rejects it if the list below lacks a hold. */
    const Strongroom__V1__PolicyGetResponse *policy =
        policy_fetch(command_remote(ctx), false, &ctx->err);
    *ret_hold_digest = policy != NULL ? policy->state->hold_digest : 0;
    if (policy == NULL || !hold_each(&ctx->remote, add_hold, &held, &ctx->err)) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    for (size_t first = 0; first < held.count; first += BATCH_HOLDS) {
        progress_show("checking the legal holds: %zu of %zu", first, held.count);
        resolve_batch(ctx, &held, first,
                      held.count - first < BATCH_HOLDS ? held.count : first + BATCH_HOLDS);
    }
    progress_clear();
    list_losses(&held, cluster_id, losses);
    if (held.count + held.prefixes > 0) {
        char digest[2 * sizeof(*ret_hold_digest) + 1];
        (void)snprintf(digest, sizeof(digest), "%016" PRIx64, *ret_hold_digest);
        losses_add_unprinted(losses, digest); /* so the consent is to exactly these holds */
        output_warning("first copy the records of these subjects from a rehearsal: `strongroom "
                       "takeover restore --rehearsal --cluster %016" PRIx64 "`",
                       cluster_id);
    }
    list_unread(ctx, cluster_id, losses);
    return EXIT_DONE;
}

int discard_get_consent(struct command_context *ctx, uint64_t cluster_id, uint64_t *ret_hold_digest)
{
    static const struct consent_wording wording = {
        .action = "discard", .noun = "losses", .advice = "To give up those records, add"};
    SR_AUTO(losses_close) struct losses losses = {0};
    int code = discard_list_losses(ctx, cluster_id, &losses, ret_hold_digest);
    if (code != EXIT_DONE) {
        return code;
    }
    if (losses_get_consent_as(&losses, &wording, option_text(ctx, "--accept", NULL), &ctx->err) !=
        SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, "see docs/operations/takeovers.md", "%s",
                              ctx->err.text);
    }
    return EXIT_DONE;
}
