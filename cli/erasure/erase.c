/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom erase` and its commands, and the part of `strongroom pending` that cancels
 * or confirms an erasure. Each change waits until it has reached all members and backup targets.
 *
 * A user with only the rule `erase` may not call Erasure.Status, which is about all subjects. So
 * the commands rely on Erasure.Query, and add the key holders only for callers that may see them.
 * See docs/operations/erasure.md.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 1.
 */
#include "cli/erasure/erase.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/access/witness.h"
#include "cli/core/command.h"
#include "cli/erasure/certificate.h"
#include "cli/erasure/erase_list.h"
#include "cli/erasure/erase_print.h"
#include "cli/erasure/erase_record.h"
#include "cli/rpc/remote.h"
#include "cli/rpc/report_source.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "cli/util/text.h"
#include "proto/erasure_delay.h"
#include "proto/limits.h"
#include "proto/message.h"

#define NAME         "strongroom erase"
#define POLL_MS      200
#define WAIT_SECONDS 120

struct erase {
    const char *command; /* for messages */
    struct sr_remote *remote;
    char *subject;
    char *reason;
    char *reference; /* empty: none */
    bool assume_yes;
    bool cancels;
    bool confirms;
    bool approves;
    bool may_read_status;
    bool omits_subjects; /* of its list, so the result is never complete */
    bool is_rewritten;   /* since its erasure, whose progress Erasure.Query then no longer shows */
    int64_t wait_seconds;
    const Strongroom__V1__ErasureStatusResponse *status; /* the latest */
    Strongroom__V1__ErasureDelay delay;                  /* at the last poll */
    struct sr_err err;
};

static Strongroom__V1__ErasureStatusResponse *
get_status(struct sr_remote *remote, ProtobufCBinaryData hidden_after, struct sr_err *err)
{
    Strongroom__V1__ErasureStatusRequest request = STRONGROOM__V1__ERASURE_STATUS_REQUEST__INIT;
    request.hidden_after = hidden_after;
    Strongroom__V1__ErasureStatusResponse *status = (void *)sr_remote_call(
        remote, SR_METHOD_ERASURE_STATUS, REMOTE_READ, &request.base, NULL, err);
    if (status != NULL && status->state == NULL) {
        (void)sr_err_set(err, SR_FORMAT, "the response has no erasure state");
        return NULL;
    }
    return status;
}

/* Fetches the erasure status, which invalidates earlier responses. */
static bool fetch_status(struct erase *erase)
{
    sr_arena_reset(&erase->remote->arena);
    erase->status = get_status(erase->remote, (ProtobufCBinaryData){0}, &erase->err);
    return erase->status != NULL;
}

const Strongroom__V1__ErasureStatusResponse *
erase_each_hidden(struct sr_remote *remote,
                  void (*visit)(void *arg, const Strongroom__HiddenSubject *hidden), void *arg,
                  struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf after = {0};
    for (;;) {
        sr_arena_reset(&remote->arena);
        const Strongroom__V1__ErasureStatusResponse *page =
            get_status(remote, (ProtobufCBinaryData){after.size, after.data}, err);
        for (size_t i = 0; page != NULL && i < page->n_hidden; i++) {
            visit(arg, page->hidden[i]);
            sr_buf_clear(&after);
            sr_buf_append(&after, page->hidden[i]->subject.data, page->hidden[i]->subject.len);
        }
        if (page == NULL || !page->more_hidden) {
            return page;
        }
    }
}

bool erase_each_undecided(struct sr_remote *remote,
                          void (*visit)(void *arg, const Strongroom__ErasureRecord *record),
                          void *arg, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf after = {0};
    Strongroom__V1__ErasureStatusRequest request = STRONGROOM__V1__ERASURE_STATUS_REQUEST__INIT;
    request.hidden_after = sr_binary_from(sr_bytes_of("\xff")); /* they are not needed here */
    do {
        request.requests_after = sr_binary_from(sr_buf_bytes(&after));
        sr_arena_reset(&remote->arena);
        const Strongroom__V1__ErasureStatusResponse *page = (const void *)sr_remote_call(
            remote, SR_METHOD_ERASURE_STATUS, REMOTE_READ, &request.base, NULL, err);
        if (page == NULL) {
            return false;
        }
        for (size_t i = 0; i < page->n_requests; i++) {
            if (erase_is_undecided(page->requests[i]) && page->requests[i]->request != NULL) {
                visit(arg, page->requests[i]);
            }
        }
        sr_buf_clear(&after);
        sr_buf_append(&after, page->next_requests_after.data, page->next_requests_after.len);
    } while (after.size > 0);
    return true;
}

static void print_undecided(void *list, const Strongroom__ErasureRecord *record)
{
    json_array_append_new(list, erase_record_json(record));
    if (!output_is_json()) {
        erase_record_review(stdout, record);
    }
}

static void print_hidden(void *list, const Strongroom__HiddenSubject *hidden)
{
    json_array_append_new(list, erase_print_hidden(hidden, false));
}

/* Invalidates earlier responses. Returns NULL as sr_remote_call does. */
static const Strongroom__V1__ErasureQueryResponse *query(struct erase *erase, const char *subject)
{
    Strongroom__V1__ErasureQueryRequest request = STRONGROOM__V1__ERASURE_QUERY_REQUEST__INIT;
    request.subject = sr_binary_from(sr_bytes_of(subject));
    sr_arena_reset(&erase->remote->arena);
    return (const void *)sr_remote_call(erase->remote, SR_METHOD_ERASURE_QUERY, REMOTE_READ,
                                        &request.base, NULL, &erase->err);
}

/* A cluster that has diverged before a complete erasure can have stored the key again. */
static void warn_of_remainders(const Strongroom__V1__ErasureStatusResponse *status)
{
    for (size_t i = 0; i < status->n_holders; i++) {
        if (status->holders[i]->delay == SR_ERASURE_DELAY(REMAINDER)) {
            output_warning("the target %s has the subject keys of a superseded cluster, which may "
                           "not have carried out this erasure: see `strongroom takeover status`",
                           status->holders[i]->name);
        }
    }
}

static int print_subject_status(struct command_context *ctx, const char *subject)
{
    struct erase erase = {.remote = command_remote(ctx)};
    const Strongroom__V1__ErasureQueryResponse *found = query(&erase, subject);
    if (found == NULL) {
        return sr_remote_fail(erase.remote, &erase.err);
    }
    json_t *result = erase_print_state(subject, found);
    json_object_set_new(result, "record", erase_record_json(found->record));
    if (found->record != NULL && !output_is_json()) {
        (erase_is_undecided(found->record) ? erase_record_review
                                           : erase_record_print)(stdout, found->record);
    }
    bool is_destroying = found->state == STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__DESTROYING;
    bool is_erased = found->state > STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__HIDDEN;
    if (is_erased && !found->may_read_status && found->legacy_revision > 0) {
        output_warning("backups may still hold values that are older than the pattern: a privacy "
                       "officer can list them with this command");
    }
    if (is_erased && found->may_read_status) {
        if (!fetch_status(&erase)) {
            json_decref(result);
            return sr_remote_fail(erase.remote, &erase.err);
        }
        /* The state covers only the key, which does not protect the values in these backups. */
        json_object_set_new(result, "readable_backups", erase_print_readable(erase.status));
    }
    if (!is_destroying && erase.status != NULL) {
        warn_of_remainders(erase.status);
    }
    if (is_destroying && erase.status != NULL) {
        uint64_t number = sr_erasure_number_of(erase.status->state, sr_bytes_of(subject));
        json_object_set_new(result, "holders", erase_print_holders(erase.status, number));
        json_object_set_new(result, "former_holders", erase_print_former(erase.status, number));
    }
    output_result(result, "%s", "");
    return EXIT_DONE;
}

static int run_status(struct command_context *ctx)
{
    if (ctx->args[0] != NULL) {
        return print_subject_status(ctx, ctx->args[0]);
    }
    struct sr_remote *remote = command_remote(ctx);
    json_t *hidden = json_array();
    json_t *requests = json_array();
    const Strongroom__V1__ErasureStatusResponse *status =
        erase_each_undecided(remote, print_undecided, requests, &ctx->err)
            ? erase_each_hidden(remote, print_hidden, hidden, &ctx->err)
            : NULL;
    if (status == NULL) {
        json_decref(requests);
        json_decref(hidden);
        return sr_remote_fail(remote, &ctx->err);
    }
    erase_print_status(status, hidden, requests);
    return EXIT_DONE;
}

static void print_closed(void *arg, const Strongroom__ErasureRecord *record)
{
    (void)arg;
    if (!output_is_json()) {
        erase_record_print_closed(stdout, record);
    }
    output_result(erase_record_json(record), "%s", "");
}

static int run_closed(struct command_context *ctx)
{
    struct remote_source source = remote_source_of(command_remote(ctx));
    return report_each_closed_request(&source.base, print_closed, NULL, &ctx->err)
               ? EXIT_DONE
               : sr_remote_fail(source.remote, &ctx->err);
}

/* ---- Erasing ---- */

/* Prompts the user to type @expected, which is @what. */
static bool is_confirmed(const char *what, const char *expected)
{
    char line[SR_KEY_BYTES_MAX + 2] = "";
    if (isatty(STDIN_FILENO) != 1) {
        return false;
    }
    fprintf(
        stderr,
        "Once their key is destroyed, no backup can bring these records back.\nType %s: ", what);
    if (fgets(line, sizeof(line), stdin) == NULL) {
        return false;
    }
    line[strcspn(line, "\n")] = 0;
    return strcmp(line, expected) == 0;
}

static int await_witnesses(struct erase *erase, json_t *result)
{
    bool is_witnessed =
        witness_wait(erase->remote, (uint64_t)erase->wait_seconds * 1000, &erase->err);
    json_object_set_new(result, "witnessed", json_boolean(is_witnessed));
    json_object_set_new(result, "complete", json_false());
    output_result(result, "%s",
                  erase->cancels ? ""
                                 : "until then, `strongroom pending cancel` undoes this, and a "
                                   "second administrator can run `strongroom pending confirm`\n");
    return is_witnessed || erase->wait_seconds == 0 ? EXIT_DONE
                                                    : witness_fail(erase->remote, &erase->err);
}

/* Whether erasure @number, which is that of @subject, is complete. False if the call fails. */
static bool poll_completion(struct erase *erase, uint64_t number, const char *subject)
{
    if (erase->may_read_status) {
        if (!fetch_status(erase)) {
            return false;
        }
        erase->delay = sr_erasure_delay(erase->status, number);
        return erase->status->state->completed >= number;
    }
    const Strongroom__V1__ErasureQueryResponse *found =
        subject != NULL ? query(erase, subject) : NULL;
    erase->delay = found != NULL ? found->delay : SR_ERASURE_DELAY(NONE);
    erase->is_rewritten =
        found != NULL && found->state == STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__NONE;
    return found != NULL && found->state == STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__COMPLETE;
}

/* Explains why the wait has ended before the erasure, and returns the exit code. */
static int report_incomplete(struct erase *erase)
{
    if (erase->delay == SR_ERASURE_DELAY(WIPE)) {
        output_warning("the erasure is not complete until the former key holders are wiped");
    }
    if (erase->wait_seconds == 0) {
        return EXIT_DONE;
    }
    if (erase->is_rewritten) {
        return output_failure(erase->command, EXIT_UNKNOWN, "stop its writer, and erase it again",
                              "the records were deleted, but the subject has been written again");
    }
    /* A delay can be known before the targets have the erasure, which a takeover would undo. */
    int code = erase->delay != SR_ERASURE_DELAY(NONE) ? witness_await(erase->remote) : EXIT_DONE;
    if (code != EXIT_DONE || erase->delay == SR_ERASURE_DELAY(WIPE)) {
        return code;
    }
    if (erase->delay == SR_ERASURE_DELAY(LOCK)) {
        output_warning("the erasure completes by itself when the object locks of its key expire");
        return EXIT_DONE;
    }
    return output_failure(
        erase->command, EXIT_UNKNOWN,
        erase->delay == SR_ERASURE_DELAY(REMAINDER)
            ? "a superseded cluster's backups keep the key until an administrator runs "
              "`strongroom takeover finish`"
            : "see docs/operations/erasure.md, and follow it with `" NAME " status`",
        "the records are deleted, but their key is not destroyed everywhere yet");
}

static int await_completion(struct erase *erase, uint64_t number, const char *subject,
                            json_t *result)
{
    uint64_t deadline_ns =
        sr_clock_monotonic_ns() + (uint64_t)erase->wait_seconds * UINT64_C(1000000000);
    bool is_complete = false;
    while (!(is_complete = poll_completion(erase, number, subject)) && !erase->is_rewritten &&
           erase->delay == SR_ERASURE_DELAY(NONE) && sr_clock_monotonic_ns() < deadline_ns) {
        progress_show("waiting until all members and targets have destroyed the key");
        (void)usleep(POLL_MS * 1000);
    }
    progress_clear();
    json_object_set_new(result, "holders", erase_print_holders(erase->status, number));
    json_object_set_new(result, "former_holders", erase_print_former(erase->status, number));
    json_object_set_new(result, "readable_backups", erase_print_readable(erase->status));
    json_object_set_new(result, "complete", json_boolean(is_complete && !erase->omits_subjects));
    output_result(result,
                  "%s. The names of the records stay in backups and in the audit log,\n"
                  "and any indexed values on the nodes until their data keys are rotated\n",
                  erase->omits_subjects ? "not complete"
                  : is_complete         ? "complete"
                                        : "not complete yet");
    return is_complete ? EXIT_DONE : report_incomplete(erase);
}

/* Waits for the erasure of @count large @subjects, whose records the leader deletes in steps. */
static int await_steps(struct erase *erase, const char *const *subjects, size_t count,
                       json_t *result)
{
    uint64_t deadline_ms = sr_clock_monotonic_ms() + (uint64_t)erase->wait_seconds * 1000;
    size_t done = 0;
    while (done < count && sr_clock_monotonic_ms() < deadline_ms) {
        const Strongroom__V1__ErasureQueryResponse *found = query(erase, subjects[done]);
        if (found != NULL && found->state > STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__HIDDEN) {
            done++;
        } else {
            progress_show("waiting until all records are deleted");
            (void)usleep(POLL_MS * 1000);
        }
    }
    progress_clear();
    if (done == count && (!erase->may_read_status || fetch_status(erase))) {
        uint64_t number = erase->may_read_status ? erase->status->state->erasures : 0;
        return await_completion(erase, number, subjects[count - 1], result);
    }
    json_object_set_new(result, "complete", json_false());
    output_result(result, "not complete yet\n");
    return erase->wait_seconds == 0
               ? EXIT_DONE
               : output_failure(erase->command, EXIT_UNKNOWN, "follow it with `" NAME " status`",
                                "not all records are deleted yet");
}

/* Returns where a confirmation prints the requests, or NULL. Only a prompt needs them as text
 * beside JSON. */
static FILE *review_stream(const struct erase *erase)
{
    if (!(erase->confirms || erase->approves) || (output_is_json() && erase->assume_yes)) {
        return NULL;
    }
    return erase->assume_yes ? stdout : stderr;
}

/* Checks all subjects and prompts the user, before any is changed. Returns the exit code. */
static int check_subjects(struct command_context *ctx, struct erase *erase, struct erase_list *list)
{
    int code = erase_list_query(list, ctx, review_stream(erase));
    if (code != EXIT_DONE) {
        return code;
    }
    erase->may_read_status = list->may_read_status;
    if (erase->confirms ||
        erase->approves) { /* a request that is made during the prompt was not reviewed */
        list->revision =
            list->last_request > 0 ? list->last_request : 1; /* 0 would skip the check */
    }
    if (list->legacy_revision > 0 && !erase->cancels) {
        output_warning(
            "values that were written up to revision %" PRId64
            " are older than the pattern. If the subject has any, destroying its key "
            "compacts the history of ALL records, and backups keep them until they expire",
            list->legacy_revision);
    }
    size_t count = list->count;
    char number[24];
    char what[64];
    (void)snprintf(number, sizeof(number), "%zu", count);
    (void)snprintf(what, sizeof(what), "the number of subjects (%zu)", count);
    if (erase->cancels || erase->assume_yes ||
        (erase->subject != NULL ? is_confirmed("the subject again", erase->subject)
                                : is_confirmed(what, number))) {
        return EXIT_DONE;
    }
    return output_failure(erase->command, EXIT_USAGE, "confirm it at a terminal, or use --yes",
                          "nothing was erased");
}

static enum sr_method_id method_of(const struct erase *erase)
{
    return erase->cancels    ? SR_METHOD_ERASURE_CANCEL
           : erase->approves ? SR_METHOD_ERASURE_APPROVE
           : erase->confirms ? SR_METHOD_ERASURE_CONFIRM
                             : SR_METHOD_ERASURE_ERASE;
}

static int report_undecided(const struct erase *erase, size_t count)
{
    return output_failure(erase->command, EXIT_PENDING,
                          "have a second person run `" NAME
                          " approve`, or the request expires at the end of the grace period",
                          "the request is recorded, but %zu subjects are NOT hidden, because a "
                          "retention covers them, or the day's limit is reached",
                          count);
}

/* Waits until the request for the subject is witnessed, prints it, and returns the exit code. */
static int await_request(struct erase *erase)
{
    const Strongroom__V1__ErasureQueryResponse *found = query(erase, erase->subject);
    if (found == NULL) {
        return sr_remote_fail(erase->remote, &erase->err);
    }
    if (found->record != NULL && !output_is_json()) {
        erase_record_review(stdout, found->record);
    }
    output_result(json_pack("{sb sb so}", "hidden", false, "complete", false, "record",
                            erase_record_json(found->record)),
                  "%s", "");
    if (erase->wait_seconds > 0 &&
        !witness_wait(erase->remote, (uint64_t)erase->wait_seconds * 1000, &erase->err)) {
        return witness_fail(erase->remote, &erase->err);
    }
    return report_undecided(erase, 1);
}

/* Returns @code, unless the command has left out subjects of @list, which it then reports. */
static int check_omitted(const struct erase *erase, const struct erase_list *list, int code)
{
    size_t were_done = erase->cancels ? list->visible : list->erased;
    if (list->skipped > were_done) {
        return output_failure(
            erase->command, EXIT_FAILED,
            "`strongroom audit search --operation erasure` shows what happened to them",
            "%zu subjects were not hidden, and are %s", list->skipped - were_done,
            erase->cancels ? "already erased" : "NOT erased");
    }
    if (list->too_large > 0) {
        return output_failure(erase->command, EXIT_FAILED, "erase each of them by its name",
                              "%zu subjects are too large to check, and are NOT erased",
                              list->too_large);
    }
    if (list->blocked > 0) {
        return output_failure(
            erase->command, EXIT_FAILED, "`strongroom pending list` shows their requests",
            "%zu subjects are held or have changed, and are left as they were", list->blocked);
    }
    return code == EXIT_DONE && list->undecided > 0 ? report_undecided(erase, list->undecided)
                                                    : code;
}

static void warn_of_mistakes(const struct erase_list *list)
{
    if (list->empty > 0) {
        output_warning("%zu subjects had no current records: check their spelling", list->empty);
    }
    if (list->retained > 0) {
        output_warning("the retention period of %zu subjects has not expired", list->retained);
    }
    if (list->maybe_retained > 0) {
        output_warning("it is unknown whether the retention period of %zu subjects has expired",
                       list->maybe_retained);
    }
}

/* Without @path, the subjects are those that are due. */
static int erase_listed(struct command_context *ctx, struct erase *erase, const char *path)
{
    SR_AUTO(erase_list_close) struct erase_list list = {.reference = erase->reference};
    if (path == NULL) {
        erase_list_fetch_due(&list, ctx);
    } else if (erase_list_read(&list, path, &erase->err) != SR_OK) {
        return command_usage(ctx, "--from: %s", erase->err.text);
    }
    if (list.count == 0 || erase->reason == NULL) {
        return EXIT_DONE;
    }
    int code = check_subjects(ctx, erase, &list);
    if (code == EXIT_DONE && erase->may_read_status) {
        if (!fetch_status(erase)) {
            return sr_remote_fail(erase->remote, &erase->err);
        }
        /* A repeated command also waits for the changes of the first. */
        list.last_erasure = erase->status->state->erasures;
    }
    code = code == EXIT_DONE ? erase_list_send(&list, ctx, method_of(erase), erase->reason) : code;
    if (code != EXIT_DONE) {
        return code;
    }
    if (list.too_large + list.blocked == list.count) { /* there is nothing to wait for */
        return check_omitted(erase, &list, code);
    }
    if (!erase->cancels) {
        warn_of_mistakes(&list);
    }
    output_result(NULL, "%s: %zu subjects with %" PRIu64 " records\n",
                  erase->cancels                      ? "canceled"
                  : list.hidden + list.undecided == 0 ? "erased"
                                                      : "hidden",
                  list.changed, list.records);
    json_t *result =
        json_pack("{sI sI sI sI}", "subjects", (json_int_t)list.changed, "records",
                  (json_int_t)list.records, "empty", (json_int_t)list.empty, "skipped",
                  (json_int_t)list.skipped + (json_int_t)list.too_large + (json_int_t)list.blocked);
    erase->omits_subjects = list.skipped > list.erased || list.too_large + list.blocked > 0;
    json_object_set_new(result, "undecided", json_integer((json_int_t)list.undecided));
    if (list.hidden + list.undecided > 0 || erase->cancels) {
        code = await_witnesses(erase, result);
    } else if (list.in_steps.size > 0) {
        code = await_steps(erase, (const char *const *)(void *)list.in_steps.data,
                           list.in_steps.size / sizeof(const char *), result);
    } else {
        code = await_completion(erase, list.last_erasure, list.last_subject, result);
    }
    return check_omitted(erase, &list, code);
}

/* Reports that a hold has rejected the request. From feature level 2 on, that is recorded all the
 * same, which the error does not state. */
static int fail_held(struct erase *erase)
{
    int code = sr_remote_fail(erase->remote, &erase->err);
    const Strongroom__V1__ErasureQueryResponse *found = query(erase, erase->subject);
    if (found != NULL && erase_is_undecided(found->record)) {
        output_warning("the request is recorded, and suspended: after the release, a second person "
                       "must run `strongroom erase approve`");
    }
    return code;
}

static int erase_subject(struct command_context *ctx, struct erase *erase)
{
    SR_AUTO(erase_list_close) struct erase_list list = {0};
    erase_list_set(&list, erase->subject);
    int code = check_subjects(ctx, erase, &list);
    if (code != EXIT_DONE) {
        return code;
    }
    Strongroom__V1__EraseRequest request = STRONGROOM__V1__ERASE_REQUEST__INIT;
    request.subject = (ProtobufCBinaryData){strlen(erase->subject), (uint8_t *)erase->subject};
    request.reason = erase->reason;
    request.unchanged_since = list.revision;
    request.reference = erase->reference;
    const Strongroom__V1__EraseResponse *response =
        (const Strongroom__V1__EraseResponse *)sr_remote_call(
            erase->remote, method_of(erase), REMOTE_CHANGE, &request.base, NULL, &erase->err);
    if (response == NULL && sr_remote_error(erase->remote) == SR_API_ERASURE_PENDING) {
        return await_request(erase);
    }
    if (response == NULL && sr_remote_error(erase->remote) == SR_API_SUBJECT_HELD &&
        method_of(erase) == SR_METHOD_ERASURE_ERASE) {
        return fail_held(erase);
    }
    if (response != NULL && !erase->cancels && erase_is_in_steps(response)) {
        output_result(NULL, "the subject is large, so its records are deleted in steps\n");
        return await_steps(erase, &(const char *){erase->subject}, 1,
                           text_to_json(json_object(), "subject", strongroom_text(erase->subject)));
    }
    if (response != NULL && response->hidden != NULL) {
        if (!erase->cancels && response->hidden->records == 0) {
            output_warning("this subject has no current records: check the spelling");
        }
        return await_witnesses(erase, erase_print_hidden(response->hidden, erase->cancels));
    }
    if (response == NULL || response->erasure == NULL) {
        return sr_remote_fail(erase->remote, &erase->err);
    }
    if (response->erasure->time_ms == 0) {
        output_warning("this subject was erased before");
    } else if (!response->erasure->had_key && response->erasure->records == 0) {
        output_warning("this subject had neither a key nor records: check the spelling");
    }
    return await_completion(erase, response->erasure->number, erase->subject,
                            erase_print_entry("erased", response->erasure));
}

/* Reads the argument and the options that these commands share. */
static struct erase erase_of(const struct command_context *ctx)
{
    return (struct erase){.command = ctx->command,
                          .subject = ctx->args[0],
                          .reason = sr_unconst(option_text(ctx, "--reason", NULL)),
                          .reference = sr_unconst(""),
                          .assume_yes = option_is_set(ctx, "--yes"),
                          .wait_seconds = option_number(ctx, "--wait", WAIT_SECONDS)};
}

/* Whether the command has a reason, and either a subject or a file of subjects. */
static bool is_complete_request(const struct command_context *ctx, const struct erase *erase)
{
    return erase->reason != NULL && (erase->subject != NULL) != option_is_set(ctx, "--from");
}

static int change_subjects(struct command_context *ctx, struct erase *erase)
{
    erase->remote = command_remote(ctx);
    if (erase->subject == NULL) {
        return erase_listed(ctx, erase, option_text(ctx, "--from", NULL));
    }
    return erase_subject(ctx, erase);
}

int erase_decide(struct command_context *ctx, bool confirms)
{
    struct erase erase = erase_of(ctx);
    erase.confirms = confirms;
    erase.cancels = !confirms;
    if (!is_complete_request(ctx, &erase)) {
        return command_usage(
            ctx,
            "specify the number of an action, or else a subject or --from FILE with --reason TEXT");
    }
    return change_subjects(ctx, &erase);
}

static int run_approve(struct command_context *ctx)
{
    struct erase erase = erase_of(ctx);
    erase.approves = true;
    if (!is_complete_request(ctx, &erase)) {
        return command_usage(ctx, "specify SUBJECT or --from FILE with --reason TEXT");
    }
    return change_subjects(ctx, &erase);
}

static int run_erase(struct command_context *ctx)
{
    struct erase erase = erase_of(ctx);
    erase.reference = sr_unconst(option_text(ctx, "--reference", ""));
    if (!is_complete_request(ctx, &erase)) {
        return command_usage(ctx,
                             "specify SUBJECT or --from FILE with --reason TEXT, or one of "
                             "the commands approve, status, certificate, verify, due, and wiped");
    }
    return change_subjects(ctx, &erase);
}

static int run_due(struct command_context *ctx)
{
    struct erase erase = erase_of(ctx);
    /* `erase` itself has no --all. So no command line that is valid for one subject erases all due
     * ones if a script gets the word "due" in its place (decision 0311). */
    if ((erase.reason != NULL) != option_is_set(ctx, "--all") ||
        (erase.assume_yes && erase.reason == NULL)) {
        return command_usage(ctx,
                             "to erase all due subjects, specify both --all and --reason TEXT");
    }
    erase.remote = command_remote(ctx);
    return erase_listed(ctx, &erase, NULL);
}

static int run_wiped(struct command_context *ctx)
{
    int64_t id = 0;
    if (!text_to_id(ctx->args[0], &id)) {
        return command_usage(ctx, "ID must be that of a former key holder in `" NAME " status`");
    }
    Strongroom__V1__RecordWipeRequest request = STRONGROOM__V1__RECORD_WIPE_REQUEST__INIT;
    request.id = (uint64_t)id;
    request.reason = sr_unconst(option_text(ctx, "--reason", NULL));
    (void)command_call(ctx, SR_METHOD_ERASURE_RECORD_WIPE, REMOTE_CHANGE, &request.base);
    output_result(json_pack("{so}", "wiped", sr_json_id(request.id)),
                  "recorded that %016" PRIx64 " was wiped\n", request.id);
    return EXIT_DONE;
}

#define YES_OPTION OPTION("--yes", "do not prompt for confirmation")

/* Every subject ends with a slash (sr_subject_pattern_is_valid), so none is the name of a command.
 */
const struct command erase_commands[] = {
    COMMAND(
        "erase", "[SUBJECT]", run_erase, "permanently erase a subject, including from backups",
        "Requests the erasure of a subject, such as person/4711/. If a retention covers it, or the "
        "day's limit of erasures without an approver is reached, it stays unchanged until a second "
        "person runs `strongroom erase approve`, and the command exits with 9.\n"
        "Otherwise its records are hidden at once. After erasure.grace_period "
        "(default: 7 days), or when a second administrator runs `strongroom pending confirm`, the "
        "records are deleted and "
        "the key of their values is destroyed. This is irreversible and applies to all backups. "
        "Backups keep the names of the records, and values that were written before their pattern "
        "was added to erasure.subjects. Until then, `strongroom pending cancel` makes the subject "
        "visible again.\n"
        "Exits with 5 if the change has not reached all members and backup targets in time. The "
        "cluster continues on its own. The command does not wait for former key holders, such as "
        "removed members, but the erasure is not complete until they are wiped.\n"
        "A subject ends with a slash, and the commands below do not. In a script, put an unchecked "
        "SUBJECT last, after `--`, so that it is never taken for a command.",
        OPTIONS(OPTION("--reason TEXT", "recorded permanently in the audit log; required"),
                OPTION("--reference TEXT", "your name for the case, which the certificate shows"),
                OPTION("--from FILE",
                       "instead of SUBJECT, those in FILE, one on each line; - is standard input"),
                YES_OPTION, ERASE_WAIT_OPTION),
        REMOTE_OPTIONS),
    COMMAND(
        "erase approve", "[SUBJECT]", run_approve, "approve the request for an erasure",
        "Prints the request, and hides the subject. Its key is destroyed after "
        "erasure.grace_period, unless `strongroom pending cancel` undoes this. The caller must be "
        "an administrator or a privacy officer other than the requester. If either has used an "
        "identity token, approval.approvers must list both.",
        OPTIONS(OPTION("--reason TEXT", "recorded permanently in the certificate; required"),
                OPTION("--from FILE",
                       "instead of SUBJECT, those in FILE, one on each line; - is standard input"),
                YES_OPTION, ERASE_WAIT_OPTION),
        REMOTE_OPTIONS),
    COMMAND(
        "erase status", "[SUBJECT]", run_status,
        "print the progress of erasures, or of one subject's",
        "With SUBJECT, prints the state of its last erasure, and whether it is held. That needs "
        "only the permission to erase it. It also prints the request.\n"
        "Otherwise, prints the subject patterns, the undecided requests, the hidden subjects, the "
        "members and targets that "
        "may "
        "still have a destroyed key, the former key holders, and the backups with readable copies.",
        REMOTE_OPTIONS),
    COMMAND(
        "erase closed", "", run_closed, "list the requests that are closed",
        "Lists the requests that are complete, were canceled, or have expired, in no particular "
        "order. Most have only the ID of their subject, which is the first half of its SHA-256. "
        "It needs the permission to read the audit log.",
        REMOTE_OPTIONS),
    COMMAND("erase certificate", "SUBJECT", erase_certificate,
            "print the evidence of a subject's erasure",
            "Prints who has requested and confirmed the last erasure of SUBJECT, when each member "
            "and backup target destroyed its key, and what the erasure does not cover. It needs "
            "the permission to read the audit log.\n"
            "Exits with 3 if no erasure is in effect, and with 5 if it is not complete yet.",
            REMOTE_OPTIONS),
    COMMAND(
        "erase verify", "FILE", erase_verify,
        "verify the certificate of an erasure, without a cluster",
        "Checks that FILE is the unchanged output of `strongroom erase certificate --json`, and "
        "prints it. Only the key of --signed-by is trusted. The cluster signs with its current "
        "key, so after a change of that key, get the certificate again.",
        OPTIONS(OPTION("--signed-by FINGERPRINT",
                       "the cluster's signing key, from `strongroom erase status`",
                       .is_required = true))),
    COMMAND(
        "erase due", "", run_due, "list or erase the subjects whose retention has expired",
        "Lists the subjects whose retain-until date has passed, and those without one whose last "
        "write is older than their storage.retention. With "
        "--all and --reason, also erases them, as `strongroom erase` does.",
        OPTIONS(
            OPTION("--all", "erase all of them"),
            OPTION("--reason TEXT", "recorded permanently in the audit log; required with --all"),
            YES_OPTION, ERASE_WAIT_OPTION),
        REMOTE_OPTIONS),
    COMMAND(
        "erase wiped", "ID", run_wiped, "record that a former key holder was wiped",
        "States that the former key holder ID, which `strongroom erase status` lists, no longer "
        "has any subject key. The cluster cannot verify that.",
        OPTIONS(
            OPTION("--reason TEXT", "recorded permanently in the audit log", .is_required = true)),
        REMOTE_OPTIONS),
    {0}};
