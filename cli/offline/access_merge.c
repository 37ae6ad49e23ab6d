/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom takeover merge` (decision 0205).
 *
 * A takeover (a restore, a recovery, or a promotion) replaces a cluster by a new one. If it could
 * not read a backup target, it lacks the changes of access that only this target has, such as a
 * legal hold or the deletion of a user. Backups store those facts as control rows. The old
 * cluster's backups that the takeover has missed are a remainder. While a remainder is unread, the
 * cluster erases nothing, because it may have a hold.
 *
 * The running cluster cannot decrypt those backups, and an attacker may have written them. So an
 * operator with a recovery key reviews and merges them:
 *
 * 1. Wait until the target has all of the running cluster's control rows, and read them there.
 * 2. Read the rows of each remainder, or of an old member's disk, and translate the newer ones into
 *    ordinary calls (merge_changes.h).
 * 3. Print the changes, the conflicts, and each unverified signer (merge_signers.h), and get the
 *    operator's consent to exactly that list.
 * 4. Make the calls, record the merge, and request the erasures. Then wait for the witnesses (all
 *    targets and standby regions), so that the next takeover cannot lose the changes again.
 *
 * The merge is recorded only after every hold is placed, because that lets erasures continue
 * (storage/state/policy_change/merge_action.h). A failure leaves the earlier changes in effect. The
 * command can then be repeated, because it reads a remainder until that is discarded, and omits the
 * changes that the cluster already has.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/rfc3339.h"
#include "cli/access/merge_changes.h"
#include "cli/access/merge_signers.h"
#include "cli/access/witness.h"
#include "cli/backup/source.h"
#include "cli/offline/disk_rows.h"
#include "cli/policy/policy.h"
#include "cli/util/consent.h"
#include "cli/util/progress.h"
#include "proto/auth.pb-c.h"
#include "proto/backup_service.pb-c.h"
#include "proto/erasure.pb-c.h"
#include "storage/backup/takeover/reader.h"
#include "storage/state/backup/remainder.h"

/* The ID of an erasure's row is one byte for its kind, followed by the hash of the subject. */
#define SUBJECT_ID_BYTES (SR_CONTROL_ID_BYTES - 1)

struct merge {
    struct command_context *ctx;
    struct sr_remote *remote;
    Strongroom__V1__BackupStatusResponse *status; /* a copy, because the remote's arena is reset */
    const Strongroom__V1__BackupTarget *target;   /* in status */
    struct sr_target *connections[SR_COMMAND_CONNECTIONS];
    struct losses consent; /* what the operator must accept */
    struct sr_recovery_private *key;
    struct remainder {
        uint64_t cluster_id;
        struct sr_fetched_backups fetched;
        bool is_verified;    /* its signer is known */
        uint64_t pending_id; /* of the action that finishes its merge; 0: none is needed */
    } remainders[SR_SUPERSEDED_MAX];
    size_t remainder_count;
    bool is_of_disk; /* the only remainder is a data directory, and has no digests */
    struct sr_buf own_rows, other_rows;
    struct merge_changes changes;
    size_t rejected;              /* the changes that the server has rejected */
    size_t holds_without_pattern; /* the holds among them */
};

static void merge_close(struct merge *merge)
{
    merge_changes_close(&merge->changes);
    sr_buf_wipe(&merge->own_rows); /* they have password hashes */
    sr_buf_wipe(&merge->other_rows);
    for (size_t i = 0; i < SR_COMMAND_CONNECTIONS; i++) {
        sr_target_close(merge->connections[i]);
    }
    losses_close(&merge->consent);
    sr_recovery_private_free(merge->key);
    sr_message_free(merge->status);
}

/* Unless noted, the functions below return an exit code, and print their own errors. Those without
 * a result rely on command_call, which exits the process if a call fails. */

/* ---- Reading ---- */

/* Sets merge->target, which stays NULL after an error, and lists the remainders there. */
static int find_remainders(struct merge *merge, const char *url)
{
    Strongroom__V1__BackupStatusRequest request = STRONGROOM__V1__BACKUP_STATUS_REQUEST__INIT;
    merge->status = sr_message_copy(
        command_call(merge->ctx, SR_METHOD_BACKUP_STATUS, REMOTE_READ, &request.base));
    for (size_t i = 0; i < merge->status->n_targets; i++) {
        if (sr_target_same_url(merge->status->targets[i]->url, url)) {
            merge->target = merge->status->targets[i];
        }
    }
    if (merge->target == NULL) {
        return output_failure(merge->ctx->command, EXIT_FAILED,
                              "`strongroom backup status` lists the targets",
                              "--from %s: not a backup target of this cluster", url);
    }
    const Strongroom__BackupCatalog *catalog = merge->status->catalog;
    for (size_t i = 0; catalog != NULL && i < catalog->n_superseded && i < SR_SUPERSEDED_MAX; i++) {
        const Strongroom__SupersededBackups *backups = catalog->superseded[i];
        if (strcmp(backups->target, merge->target->name) == 0 &&
            sr_backup_remainder(catalog, backups) != SR_REMAINDER_NONE) {
            merge->remainders[merge->remainder_count++].cluster_id = backups->cluster_id;
        }
    }
    return EXIT_DONE;
}

static int open_target(struct merge *merge, struct source *source)
{
    struct sr_err err = {0};
    source->flags.profile = NULL; /* --profile names the cluster here, not S3 credentials */
    if (sr_recovery_private_read(option_text(merge->ctx, "--recovery-key", ""), &merge->key,
                                 &err) != SR_OK) {
        return output_failure(merge->ctx->command, EXIT_FAILED,
                              "specify the file of a private recovery key", "%s", err.text);
    }
    int status = source_open_target(source, &merge->connections[0], &err);
    for (size_t i = 1; status == SR_OK && i < SR_COMMAND_CONNECTIONS; i++) {
        status = sr_target_open(&source->settings, &merge->connections[i], &err);
    }
    if (status != SR_OK) {
        return output_failure(merge->ctx->command, EXIT_FAILED, "check --from, and try again", "%s",
                              err.text);
    }
    return EXIT_DONE;
}

/* Adds the rows of a cluster to the merged list @rows. A NULL @signer accepts any. Returns a
 * status, and prints no error. */
static int fetch_rows(struct merge *merge, uint64_t cluster_id, const uint8_t *signer,
                      struct sr_buf *rows, struct sr_fetched_backups *ret, struct sr_err *err)
{
    struct sr_archive_keyring keyring = {.recovery_private = merge->key};
    struct sr_control_source source = {.targets = {merge->connections, SR_COMMAND_CONNECTIONS},
                                       .cluster_id = cluster_id,
                                       .signers = {signer},
                                       .trusts_any_signer = signer == NULL,
                                       .keyrings = &keyring,
                                       .keyring_count = 1};
    progress_show("reading the users, holds, and erasures of cluster %016" PRIx64, cluster_id);
    SR_AUTO(sr_cluster_read_close) struct sr_cluster_read read;
    sr_cluster_read_init(&read, &source);
    read.stops_at_failure = true;
    sr_cluster_read_run(&read);
    if (read.failure.status != SR_OK) {
        *err = read.failure;
        return err->status;
    }
    /* This is a loss and no error, or a forged name could keep the readable holds from being
     * merged. */
    sr_markers_list_loss(&read.markers, merge->target->url, losses_receive, &merge->consent);
    if (sr_delete_markers_are_unsupported(read.markers.status)) {
        output_warning("cannot check whether delete markers hide later backups: %s",
                       read.markers.text);
    }
    *ret = read.fetched;
    sr_buf_reserve_wiping(rows, read.rows.size);
    sr_buf_append(rows, read.rows.data, read.rows.size);
    sr_control_merge(rows);
    /* A fetch succeeds if the target has no backups of the cluster. Here, that would pass for a
     * cluster without any rows. */
    return ret->digest_count > 0 ? SR_OK : sr_err_set(err, SR_NOT_FOUND, "the target has none");
}

/* Reads the running cluster's rows, against which the others are compared. Its backups can lag, so
 * this first waits for the target. Otherwise an old row could pass for the newer one, and undo a
 * later change. */
static int read_own_rows(struct merge *merge)
{
    int code = witness_await_target(merge->remote, merge->target->name);
    if (code != EXIT_DONE) {
        return code;
    }
    /* The backups are looked up by prefix_id, which differs from the cluster's ID if the target has
     * another signer's backups under that ID. */
    ProtobufCBinaryData signer = merge->status->catalog->public_key;
    struct sr_fetched_backups fetched = {0};
    struct sr_err err = {0};
    int status = signer.len == SR_SIGNING_BYTES
                     ? fetch_rows(merge, merge->target->prefix_id, signer.data, &merge->own_rows,
                                  &fetched, &err)
                     : sr_err_set(&err, SR_NOT_FOUND, "it has no signing key yet");
    return status == SR_OK
               ? EXIT_DONE
               : output_failure(
                     merge->ctx->command, EXIT_FAILED,
                     "use a key in backup.recovery_keys, and check `strongroom backup status`",
                     "read the backups of the running cluster: %s", err.text);
}

static json_t *cluster_json(const char *type, uint64_t cluster_id)
{
    return json_pack("{ss so}", "type", type, "cluster_id",
                     json_sprintf("%016" PRIx64, cluster_id));
}

/* Tries each known signer, and then any. An unknown signer cannot simply be rejected, because
 * nothing has signed the key of a store's first cluster. It needs consent instead. Returns a
 * status, and prints no error. */
static int fetch_remainder(struct merge *merge, const struct sr_policy *policy,
                           struct remainder *remainder, struct sr_err *err)
{
    struct merge_trust trust = {
        .status = merge->status, .policy = policy, .target = merge->connections[0]};
    SR_AUTO(sr_buf_close) struct sr_buf signers = {0};
    SR_TRY(merge_list_signers(&trust, remainder->cluster_id, &signers, err));
    for (size_t at = 0; at < signers.size; at += SR_SIGNING_BYTES) {
        int status = fetch_rows(merge, remainder->cluster_id, signers.data + at, &merge->other_rows,
                                &remainder->fetched, err);
        /* A signer that does not descend from this key gives SR_REJECTED, and the next key is
         * tried. Such a fetch adds none of that signer's rows to the list. */
        if (status != SR_REJECTED) {
            /* Genuine backups have a log index above 0. Any others need consent, whatever the fetch
             * has returned. */
            remainder->is_verified = status == SR_OK && remainder->fetched.index > 0;
            return status;
        }
    }
    return fetch_rows(merge, remainder->cluster_id, NULL, &merge->other_rows, &remainder->fetched,
                      err);
}

static int read_remainders(struct merge *merge)
{
    SR_AUTO(sr_policy_close) struct sr_policy policy = {0};
    /* The takeover keys that verify a signer come from the running cluster's policy, because one in
     * the backups could be a forger's. */
    const Strongroom__V1__PolicyGetResponse *response =
        policy_fetch(merge->remote, false, &merge->ctx->err);
    if (response == NULL || sr_policy_unpack(response->state->settings, response->state->n_settings,
                                             &policy, &merge->ctx->err) != SR_OK) {
        return sr_remote_fail(merge->remote, &merge->ctx->err);
    }
    for (size_t i = 0; i < merge->remainder_count; i++) {
        struct remainder *remainder = &merge->remainders[i];
        struct sr_err err = {0};
        if (fetch_remainder(merge, &policy, remainder, &err) != SR_OK) {
            return output_failure(merge->ctx->command, EXIT_FAILED,
                                  "try another recovery key, or give up these backups with "
                                  "`strongroom takeover discard`",
                                  "read the backups of cluster %016" PRIx64 ": %s",
                                  remainder->cluster_id, err.text);
        }
        json_t *json = cluster_json("source", remainder->cluster_id);
        sr_json_set_text(json, "signed_by", remainder->fetched.fingerprint);
        json_object_set_new(json, "verified", json_boolean(remainder->is_verified));
        output_result(json, "Read the backups of cluster %016" PRIx64 ", signed by %s.\n",
                      remainder->cluster_id, remainder->fetched.fingerprint);
    }
    return EXIT_DONE;
}

/* Only a member's master key can have written the directory, so it needs no signer. */
static int read_disk(struct merge *merge, const char *path)
{
    Strongroom__Generation generation;
    struct sr_err err = {0};
    progress_show("reading the users, holds, and erasures in %s", path);
    if (disk_rows_read(command_config(merge->ctx), path, merge->status->generation, &generation,
                       &merge->other_rows, &err) != SR_OK) {
        return output_failure(merge->ctx->command, EXIT_FAILED,
                              "specify the directory of a stopped member of a superseded cluster, "
                              "and its configuration with --config",
                              "%s", err.text);
    }
    merge->remainders[0] =
        (struct remainder){.cluster_id = generation.cluster_id, .is_verified = true};
    merge->remainder_count = 1;
    output_result(cluster_json("source", generation.cluster_id),
                  "Read a data directory of cluster %016" PRIx64 ".\n", generation.cluster_id);
    return EXIT_DONE;
}

typedef void add_change_fn(struct merge_changes *changes, struct sr_bytes subject);

/* Calls @add for those of the @count subjects in @packed_ids that have records here. The row of a
 * completed erasure or of a retain-until date has only a hash of the person's key prefix, so the
 * cluster must find the prefix that a request needs. */
static void resolve_batch(struct merge *merge, const uint8_t *packed_ids, size_t count,
                          add_change_fn *add)
{
    SR_AUTO_PTR(sr_free) ProtobufCBinaryData *ids = sr_zalloc(count * sizeof(*ids));
    SR_AUTO(sr_buf_close) struct sr_buf token = {0};
    Strongroom__V1__ResolveRequest request = STRONGROOM__V1__RESOLVE_REQUEST__INIT;
    for (size_t i = 0; i < count; i++) {
        ids[i] =
            sr_binary_from((struct sr_bytes){packed_ids + i * SUBJECT_ID_BYTES, SUBJECT_ID_BYTES});
    }
    request.ids = ids;
    request.n_ids = count;
    do {
        request.page_token = sr_binary_from(sr_buf_bytes(&token));
        sr_arena_reset(&merge->remote->arena);
        const Strongroom__V1__ResolveResponse *response =
            command_call(merge->ctx, SR_METHOD_ERASURE_RESOLVE, REMOTE_READ, &request.base);
        for (size_t i = 0; i < response->n_subjects; i++) {
            add(&merge->changes, sr_bytes_from(response->subjects[i]));
        }
        sr_buf_clear(&token);
        sr_buf_append(&token, response->next_page_token.data, response->next_page_token.len);
    } while (token.size > 0);
}

static void resolve_all(struct merge *merge, const struct sr_buf *ids, add_change_fn *add)
{
    size_t count = ids->size / SUBJECT_ID_BYTES;
    for (size_t first = 0; first < count; first += SR_RESOLVE_IDS_MAX) {
        size_t left = count - first;
        progress_show("finding the subjects");
        resolve_batch(merge, ids->data + first * SUBJECT_ID_BYTES,
                      left < SR_RESOLVE_IDS_MAX ? left : SR_RESOLVE_IDS_MAX, add);
    }
}

static int list_changes(struct merge *merge)
{
    struct sr_err err = {0};
    /* The caller's own password must not be cleared, or its remaining calls would fail. So its user
     * is passed along. */
    if (merge_changes_list(&merge->changes, sr_buf_bytes(&merge->own_rows),
                           sr_buf_bytes(&merge->other_rows), merge->remote->settings[SETTING_USER],
                           &err) != SR_OK) {
        return output_failure(
            merge->ctx->command, EXIT_FAILED,
            "use a later version, or give up these backups with `strongroom takeover discard`",
            "%s", err.text);
    }
    resolve_all(merge, &merge->changes.erased_ids, merge_changes_add_erasure);
    merge_changes_add_unresolved(&merge->changes);
    resolve_all(merge, &merge->changes.dated_ids, merge_changes_add_date);
    return EXIT_DONE;
}

/* ---- Consent ---- */

static const char *text_of_change(const struct merge_change *change)
{
    return (const char *)change->text.data;
}

static void print_change(const struct merge_change *change)
{
    struct sr_bytes name = change->row->author;
    /* A change that would widen access at once, such as a new user, is only listed. It could give
     * an attacker access to the running cluster. */
    bool is_listed = change->phase == MERGE_LIST_ONLY;
    bool is_conflict = change->phase == MERGE_CONFLICT;
    const char *type = is_listed ? "not_merged" : is_conflict ? "conflict" : "change";
    const char *label = is_listed ? "not merged" : is_conflict ? "CONFLICT" : "CHANGE";
    char time[SR_RFC3339_CHARS];
    SR_AUTO(sr_buf_close) struct sr_buf author = {0};
    /* An attacker may have chosen the name, and must not be able to alter the list on the
     * terminal. */
    text_escape((struct strongroom_bytes){(const char *)name.data, name.size}, false, &author);
    sr_buf_append_u8(&author, 0);
    (void)sr_rfc3339_text(change->row->time_ms, time);

    json_t *json = json_pack("{ss ss}", "type", type, "time", time);
    sr_json_set_text(json, "text", text_of_change(change));
    sr_json_set_text(json, "author", (const char *)author.data);
    output_result(json, "  %-12s %s (%s%s%s)\n", label, text_of_change(change),
                  (const char *)author.data, name.size > 0 ? ", " : "", time);
}

/* This needs consent even without changes, because recording the merge lets erasures continue. */
static void add_unverified_signer(const struct remainder *remainder, struct losses *list)
{
    char text[SR_ERR_TEXT_MAX];
    (void)snprintf(text, sizeof(text),
                   "the signer of cluster %016" PRIx64 " cannot be verified: %s",
                   remainder->cluster_id, remainder->fetched.fingerprint);
    losses_add_unprinted(list, text);
    json_t *json = cluster_json("unverified", remainder->cluster_id);
    sr_json_set_text(json, "text", text);
    output_result(json, "  %-12s %s\n", "UNVERIFIED", text);
    (void)fflush(stdout); /* the list precedes the warning */
    output_warning("ANYONE WHO CAN WRITE TO THE TARGET COULD HAVE FORGED THE BACKUPS OF CLUSTER "
                   "%016" PRIx64 ". Accept them only if that cluster has reported the fingerprint "
                   "%s. Otherwise, use `strongroom takeover discard`",
                   remainder->cluster_id, remainder->fetched.fingerprint);
}

static void warn_of_conflicts(const struct merge_changes *changes)
{
    const struct merge_change *change = NULL;
    for (size_t i = 0; (change = merge_changes_at(changes, i)) != NULL; i++) {
        if (change->phase == MERGE_CONFLICT) {
            (void)fflush(stdout); /* the list precedes the warning */
            output_warning(
                "a CONFLICT is NOT merged: this cluster has a different change of the same thing, "
                "and either may be the later one. Before you accept, repeat each one that must "
                "apply, such as a hold or a revocation");
            return;
        }
    }
}

static int get_consent(struct merge *merge)
{
    static const struct consent_wording wording = {
        .action = "merge", .noun = "changes", .advice = "To make them, add"};
    struct losses *list = &merge->consent;
    const struct merge_change *change = NULL;
    struct sr_err err = {0};
    for (enum merge_phase phase = MERGE_PROTECT; phase <= MERGE_LIST_ONLY; phase++) {
        for (size_t i = 0; (change = merge_changes_at(&merge->changes, i)) != NULL; i++) {
            if (change->phase == phase) {
                print_change(change);
            }
            /* The consent is a digest of these texts. It covers only the changes that will be
             * made, and the conflicts. */
            if (change->phase == phase && phase != MERGE_LIST_ONLY) {
                losses_add_unprinted(list, text_of_change(change));
            }
        }
    }
    for (size_t i = 0; i < merge->remainder_count; i++) {
        if (!merge->remainders[i].is_verified) {
            add_unverified_signer(&merge->remainders[i], list);
        }
    }
    warn_of_conflicts(&merge->changes);
    if (losses_get_consent_as(list, &wording, option_text(merge->ctx, "--accept", NULL), &err) !=
        SR_OK) {
        return output_failure(
            merge->ctx->command, EXIT_FAILED,
            "review each change, because an attacker may have controlled that cluster", "%s",
            err.text);
    }
    return EXIT_DONE;
}

/* ---- Changing ---- */

/* Whether the call has failed only because its result is there already. That happens when an
 * earlier change of this merge has implied it, as the deletion of a role does for its grants. It
 * also happens when a call is retried after its response was lost. And an erased subject needs no
 * retain-until date. */
static bool is_done_already(enum sr_api_error error)
{
    static const enum sr_api_error errors[] = {
        SR_API_USER_NOT_FOUND,         SR_API_ROLE_NOT_FOUND,     SR_API_ROLE_NOT_GRANTED,
        SR_API_PERMISSION_NOT_GRANTED, SR_API_SUBJECT_NOT_HIDDEN, SR_API_SUBJECT_NOT_HELD,
        SR_API_ACTION_NOT_PENDING,     SR_API_RETENTION_ERASED};
    for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
        if (error == errors[i]) {
            return true;
        }
    }
    return false;
}

/* If the server rejects a change as invalid, the merge continues. Otherwise, one change that it
 * always rejects, such as the deletion of root, would block all that follow it. The same holds if
 * too many actions are pending, because the later changes may need no wait. A rejected hold or
 * cancellation does stop the merge, because erasures must not continue without it. So does any
 * other kind of error. */
static int make_change(struct merge *merge, const struct merge_change *change)
{
    /* Only this type of response can report that the change has become a pending action, which
     * waits for a second administrator. The holds and cancellations of
     * MERGE_PROTECT never wait. */
    bool may_wait =
        sr_method(change->method)->response == &strongroom__v1__policy_change_response__descriptor;
    enum sr_grpc_code code = SR_GRPC_OK;
    struct sr_err err = {0};
    sr_arena_reset(&merge->remote->arena);
    const void *response =
        sr_remote_call(merge->remote, change->method, REMOTE_IDEMPOTENT, change->request,

                       &code, &err);
    const Strongroom__V1__PolicyChangeResponse *policy = may_wait ? response : NULL;
    if (policy != NULL && policy->pending_id != 0 && change->phase != MERGE_PROTECT) {
        json_t *json =
            json_pack("{ss sI}", "type", "pending", "id", (json_int_t)policy->pending_id);
        sr_json_set_text(json, "text", text_of_change(change));
        output_result(json, "Pending as action %" PRIu64 ": %s\n", policy->pending_id,
                      text_of_change(change));
    }
    enum sr_api_error error = sr_remote_error(merge->remote);
    if (error == SR_API_ERASURE_PENDING) {
        output_warning("%.200s: it awaits an approval; see `strongroom pending list`",
                       text_of_change(change));
    }
    if (response != NULL || is_done_already(error) || error == SR_API_ERASURE_PENDING) {
        return EXIT_DONE;
    }
    /* A hold needs a pattern in the policy that defines its subject. A later phase may apply that
     * policy, so the merge continues for now, and carry_out stops before it is recorded. */
    bool lacks_pattern = error == SR_API_NOT_A_SUBJECT || error == SR_API_HOLD_PREFIX;
    if ((change->phase == MERGE_PROTECT && !lacks_pattern) ||
        (code != SR_GRPC_INVALID_ARGUMENT && code != SR_GRPC_FAILED_PRECONDITION &&
         error != SR_API_TOO_MANY_PENDING)) {
        (void)sr_err_prefix(&err, "%.200s", text_of_change(change));
        return sr_remote_fail(merge->remote, &err);
    }
    output_warning("%.200s: %s", text_of_change(change), err.text);
    merge->holds_without_pattern += change->phase == MERGE_PROTECT;
    /* A hold takes precedence over an erasure, unless the other cluster has released it. In that
     * case, the release is still pending here, and the command must be repeated afterward. */
    merge->rejected +=
        error != SR_API_SUBJECT_HELD || merge_changes_follows_release(&merge->changes, change);
    return EXIT_DONE;
}

static int make_changes(struct merge *merge, enum merge_phase first, enum merge_phase last)
{
    const struct merge_change *change = NULL;
    int code = EXIT_DONE;
    for (enum merge_phase phase = first; phase <= last; phase++) {
        for (size_t i = 0;
             code == EXIT_DONE && (change = merge_changes_at(&merge->changes, i)) != NULL; i++) {
            code = change->phase == phase ? make_change(merge, change) : EXIT_DONE;
        }
    }
    return code;
}

/* Makes @action borrow as many of the packed @ids as fit in @list. */
static void set_retired_ids(Strongroom__V1__PendingMerge *action, struct sr_bytes ids,
                            ProtobufCBinaryData list[SR_RETIRED_PER_MERGE_MAX])
{
    size_t count = ids.size / SUBJECT_ID_BYTES;
    if (count > SR_RETIRED_PER_MERGE_MAX) {
        output_warning("one merge carries over %d of the %zu erasures of unknown subjects: repeat "
                       "the command when this one is finished",
                       SR_RETIRED_PER_MERGE_MAX, count);
        count = SR_RETIRED_PER_MERGE_MAX;
        action->n_manifest_sha256 = 0; /* the remainder stays unread until then */
    }
    for (size_t i = 0; i < count; i++) {
        list[i] =
            sr_binary_from((struct sr_bytes){ids.data + i * SUBJECT_ID_BYTES, SUBJECT_ID_BYTES});
    }
    action->retired_ids = list;
    action->n_retired_ids = count;
}

/* Requests that erasures continue, and that the revocations take effect. The digests are of the
 * backups that were read, so one that was stored since stays unread. The members can verify neither
 * claim, so the request waits for a second administrator (decision 0211). */
static void record_merge(struct merge *merge, struct remainder *remainder)
{
    ProtobufCBinaryData digests[SR_NEWEST_BACKUPS_MAX];
    Strongroom__V1__PendingMerge action = STRONGROOM__V1__PENDING_MERGE__INIT;
    Strongroom__V1__BackupRecordMergeRequest request =
        STRONGROOM__V1__BACKUP_RECORD_MERGE_REQUEST__INIT;
    for (size_t i = 0; i < remainder->fetched.digest_count; i++) {
        digests[i] = (ProtobufCBinaryData){SR_SHA256_BYTES, remainder->fetched.digests[i]};
    }
    action.cluster_id = remainder->cluster_id;
    /* The merge of a disk has an empty target and no digests. It carries the revocations, but marks
     * no backups as read. */
    action.target = merge->is_of_disk ? action.target : merge->target->name;
    action.manifest_sha256 = digests;
    action.n_manifest_sha256 = remainder->fetched.digest_count;
    action.revocations = (void *)merge->changes.revocations.data;
    action.n_revocations = merge->changes.revocations.size / sizeof(uint64_t);
    /* The action must fit in one replicated command. */
    if (action.n_revocations > SR_REVOKED_PER_COMMAND_MAX) {
        output_warning("one merge carries over %d of the %zu revocations: repeat the command when "
                       "this one is finished",
                       SR_REVOKED_PER_COMMAND_MAX, action.n_revocations);
        action.n_revocations = SR_REVOKED_PER_COMMAND_MAX;
        action.n_manifest_sha256 = 0; /* the remainder stays unread until then */
    }
    ProtobufCBinaryData retired[SR_RETIRED_PER_MERGE_MAX];
    set_retired_ids(&action, sr_buf_bytes(&merge->changes.retired_ids), retired);
    request.merge = &action;
    const Strongroom__V1__PolicyChangeResponse *response =
        command_call(merge->ctx, SR_METHOD_BACKUP_RECORD_MERGE, REMOTE_IDEMPOTENT, &request.base);
    remainder->pending_id = response->pending_id;
}

static void print_merged(const struct merge *merge, const struct remainder *remainder)
{
    uint64_t id = remainder->cluster_id;
    json_t *json = cluster_json("merged", id);
    json_object_set_new(json, "pending_id", json_integer((json_int_t)remainder->pending_id));
    output_result(json, "Merged the changes of access of cluster %016" PRIx64 ".\n", id);
    if (remainder->pending_id != 0) {
        output_result(NULL,
                      "Revocations and erasures wait until a second "
                      "administrator runs `strongroom pending confirm %" PRIu64 "`.\n",
                      remainder->pending_id);
    }
    if (!merge->is_of_disk) {
        output_result(NULL,
                      "The records of its remainder stay until `strongroom takeover discard "
                      "%016" PRIx64 "`.\n",
                      id);
    }
}

/* Holds and cancellations come first, because they must precede anything irreversible. The policy
 * follows the changes of users, because it can end the caller's own permissions. */
static int carry_out(struct merge *merge)
{
    int code = make_changes(merge, MERGE_PROTECT, MERGE_CONFIGURE);
    size_t without_pattern = merge->holds_without_pattern + merge->changes.without_pattern;
    /* The remainder must stay unread, or those holds and erasures would be lost unnoticed. */
    if (code == EXIT_DONE && without_pattern > 0) {
        return output_failure(merge->ctx->command, EXIT_FAILED,
                              "repeat the command when a policy with that pattern is in effect; "
                              "see `strongroom pending list`",
                              "the merge is not finished: %zu holds and erasures need a subject "
                              "pattern that this cluster lacks",
                              without_pattern);
    }
    for (size_t i = 0; code == EXIT_DONE && i < merge->remainder_count; i++) {
        record_merge(merge, &merge->remainders[i]);
    }
    /* The server may reject releases and erasures until the merge is recorded. */
    code = code == EXIT_DONE ? make_changes(merge, MERGE_ERASE, MERGE_ERASE) : code;
    code = code == EXIT_DONE ? witness_await(merge->remote) : code;
    if (code == EXIT_DONE && merge->rejected > 0) {
        return output_failure(
            merge->ctx->command, EXIT_FAILED,
            "remove the causes in the warnings, such as a pending release, and repeat the command",
            "the cluster has rejected %zu of the changes, and has made the others",
            merge->rejected);
    }
    for (size_t i = 0; code == EXIT_DONE && i < merge->remainder_count; i++) {
        print_merged(merge, &merge->remainders[i]);
    }
    return code;
}

/* ---- The command ---- */

static int merge_access(struct command_context *ctx)
{
    SR_AUTO(merge_close) struct merge merge = {.ctx = ctx};
    struct source source = {0};
    if (source_parse(ctx, &source) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    const char *disk = option_text(ctx, "--data-dir", NULL);
    if ((disk != NULL) != option_is_set(ctx, "--config")) {
        return command_usage(ctx, "--data-dir and --config must be used together");
    }
    merge.remote = command_remote(ctx);
    merge.is_of_disk = disk != NULL;
    int code = find_remainders(&merge, source.flags.url);
    if (merge.target == NULL) {
        return code;
    }
    if (disk == NULL && merge.remainder_count == 0) {
        output_result(
            json_pack("{ss}", "type", "nothing"),
            "There is nothing to merge: the cluster has found no remainder at target %s.\n",
            merge.target->name);
        return EXIT_DONE;
    }
    code = open_target(&merge, &source);
    code = code == EXIT_DONE ? read_own_rows(&merge) : code;
    if (code == EXIT_DONE) {
        code = disk != NULL ? read_disk(&merge, disk) : read_remainders(&merge);
    }
    code = code == EXIT_DONE ? list_changes(&merge) : code;
    code = code == EXIT_DONE ? get_consent(&merge) : code;
    return code == EXIT_DONE ? carry_out(&merge) : code;
}

static const struct command_option merge_options[] = {
    OPTION("--from URL", "the backup target that has the remainder", .is_required = true),
    OPTION("--recovery-key FILE", "a private key that decrypts the backups of both clusters",
           .is_required = true),
    OPTION("--data-dir DIR", "merge from this directory of an old member instead; the running "
                             "cluster's own backups are still read at --from"),
    OPTION("--config FILE", "the configuration of that member, for its master key"),
    OPTION("--accept DIGEST", "make the changes that an earlier run has printed with this digest"),
    {0}};

const struct command access_merge_commands[] = {
    COMMAND(
        "takeover merge", "", merge_access,
        "carry over the changes of access that a takeover has missed",
        "Reads the backups of superseded clusters at a target, and repeats their later legal "
        "holds, erasures, revocations, policy, and removals of access in the running cluster. A "
        "changed password is cleared. Other changes, such as new users, are only "
        "listed. So is a conflict, which both histories may have changed; it needs your consent. "
        "If the signer of the backups cannot be verified, the command reports that, and "
        "needs your consent even without changes.\n"
        "The merge ends with a pending action. Until that or `strongroom takeover discard` is "
        "carried out, erasures and the merged revocations wait. The command is safe to repeat.",
        merge_options, bucket_options, REMOTE_OPTIONS),
    {0}};
