/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints erasures and their status.
 */
#include "cli/erasure/erase_print.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "cli/util/output.h"
#include "cli/util/text.h"
#include "storage/encryption/archive_key.h"

json_t *erase_print_holders(const Strongroom__V1__ErasureStatusResponse *status, uint64_t number)
{
    json_t *list = json_array();
    for (size_t i = 0; status != NULL && i < status->n_holders; i++) {
        const Strongroom__V1__KeyHolder *holder = status->holders[i];
        const char *kind = holder->is_target ? "target" : "member";
        bool is_done = holder->destroyed >= number;
        json_array_append_new(list, json_pack("{ss ss sb ss}", "kind", kind, "name", holder->name,
                                              "destroyed", is_done, "error", holder->error));
        output_result(NULL, "  %s %-12s %s%s%s\n", kind, holder->name,
                      is_done ? "has no erased key" : "MAY STILL HAVE AN ERASED KEY",
                      holder->error[0] != 0 ? ": " : "", holder->error);
    }
    return list;
}

json_t *erase_print_former(const Strongroom__V1__ErasureStatusResponse *status, uint64_t number)
{
    json_t *list = json_array();
    for (size_t i = 0; status != NULL && i < status->n_former_holders; i++) {
        const Strongroom__KeyCopy *copy = status->former_holders[i];
        bool is_done = copy->destroyed >= number;
        if (i == 0) {
            output_result(NULL, "former key holders: wipe each, then run `strongroom erase wiped "
                                "ID --reason TEXT`\n");
        }
        json_array_append_new(list, json_pack("{so ss ss sb}", "id", sr_json_id(copy->id), "kind",
                                              erase_copy_kind(copy), "name", copy->name,
                                              "destroyed", is_done));
        output_result(NULL, "  %016" PRIx64 " %-8s %-12s %s\n", copy->id, erase_copy_kind(copy),
                      copy->name,
                      is_done ? "will block the next erasure" : "MAY STILL HAVE AN ERASED KEY");
    }
    return list;
}

void erase_print_escaped(FILE *out, const char *label, struct strongroom_bytes text)
{
    SR_AUTO(sr_buf_close) struct sr_buf shown = {0};
    sr_buf_append_text(&shown, label);
    (void)text_escape(text, false, &shown);
    (void)fwrite(shown.data, 1, shown.size, out);
}

/* With a retain-until date, @until_ms is 0 in the response to a change, which omits that date. */
void erase_print_retention_to(FILE *out, uint64_t until_ms, bool is_unknown,
                              Strongroom__RetainUntil own_date)
{
    char until[SR_RFC3339_CHARS];
    if (until_ms == 0 && own_date == STRONGROOM__RETAIN_UNTIL__DATE_AHEAD) {
        fputs("  retention: NOT EXPIRED, its retain-until date has not passed\n", out);
    } else if (until_ms == 0 && own_date == STRONGROOM__RETAIN_UNTIL__DATE_PASSED) {
        fputs("  retention: expired at its retain-until date\n", out);
    } else if (until_ms == 0) {
        fputs("  retention: none\n", out);
    } else if (until_ms > sr_clock_wall_ms() && is_unknown) {
        fprintf(out, "  retention: UNKNOWN, may be retained until %s\n",
                sr_rfc3339_text(until_ms, until));
    } else if (until_ms > sr_clock_wall_ms()) {
        fprintf(out, "  retention: NOT EXPIRED, retained until %s\n",
                sr_rfc3339_text(until_ms, until));
    } else {
        fprintf(out, "  retention: expired %s %s\n", is_unknown ? "by" : "at",
                sr_rfc3339_text(until_ms, until));
    }
}

void erase_add_retention(json_t *object, uint64_t until_ms, bool is_unknown,
                         Strongroom__RetainUntil own_date)
{
    json_object_set_new(object, "retained_until_ms", json_integer((json_int_t)until_ms));
    if (is_unknown) {
        json_object_set_new(object, "retention_unknown", json_true());
    }
    if (own_date != STRONGROOM__RETAIN_UNTIL__NO_DATE) {
        json_object_set_new(
            object, "own_date",
            json_string(own_date == STRONGROOM__RETAIN_UNTIL__DATE_AHEAD ? "ahead" : "passed"));
    }
}

static void print_details(FILE *out, const Strongroom__HiddenSubject *request)
{
    erase_print_escaped(out, "  reason:    ", strongroom_text(request->reason));
    fprintf(out, "\n  records:   %s%" PRIu64 " current, and all earlier versions\n",
            request->has_more_records ? "at least " : "", request->records);
    erase_print_retention_to(out, request->retained_until_ms, request->retention_unknown,
                             request->own_date);
    (void)fflush(out);
}

void erase_print_review(FILE *out, const Strongroom__HiddenSubject *request)
{
    erase_print_escaped(
        out, "erasure of ",
        (struct strongroom_bytes){(const char *)request->subject.data, request->subject.len});
    erase_print_escaped(out, ", requested by ", strongroom_text(request->requester));
    fputc('\n', out);
    print_details(out, request);
}

void erase_print_details(json_t *object, const Strongroom__HiddenSubject *request)
{
    text_to_json(object, "reason", strongroom_text(request->reason));
    json_object_set_new(object, "records", json_integer((json_int_t)request->records));
    if (request->has_more_records) {
        json_object_set_new(object, "has_more_records", json_true());
    }
    erase_add_retention(object, request->retained_until_ms, request->retention_unknown,
                        request->own_date);
    if (!output_is_json()) {
        print_details(stdout, request);
    }
}

void erase_print_retention(json_t *object, uint64_t until_ms, bool is_unknown,
                           Strongroom__RetainUntil own_date)
{
    erase_add_retention(object, until_ms, is_unknown, own_date);
    if (!output_is_json()) {
        erase_print_retention_to(stdout, until_ms, is_unknown, own_date);
    }
}

json_t *erase_print_entry(const char *word, const Strongroom__ErasureEntry *entry)
{
    struct strongroom_bytes subject = {(const char *)entry->subject.data, entry->subject.len};
    if (!output_is_json()) {
        printf("%s ", word);
        text_print(subject, false);
        printf(": erasure %" PRIu64 ", %" PRIu64 " records deleted at revision %" PRId64 "\n",
               entry->number, entry->records, entry->revision);
        if (entry->compacted) {
            printf("  it had values older than its pattern: the history of ALL records was "
                   "compacted\n");
        }
        (void)fflush(stdout);
    }
    json_t *result = json_pack("{sI sI sI sI sb sb}", "number", (json_int_t)entry->number,
                               "records", (json_int_t)entry->records, "revision",
                               (json_int_t)entry->revision, "time_ms", (json_int_t)entry->time_ms,
                               "had_key", entry->had_key, "compacted", entry->compacted);
    erase_print_retention(result, entry->retained_until_ms, entry->retention_unknown,
                          entry->own_date);
    return text_to_json(result, "subject", subject);
}

json_t *erase_print_hidden(const Strongroom__HiddenSubject *hidden, bool is_canceled)
{
    struct strongroom_bytes subject = {(const char *)hidden->subject.data, hidden->subject.len};
    char due[SR_RFC3339_CHARS];
    if (!output_is_json()) {
        fputs(is_canceled ? "canceled " : "hidden ", stdout);
        text_print(subject, false);
        printf(": %s%" PRIu64 " records", hidden->has_more_records ? "at least " : "",
               hidden->records);
        if (hidden->revision != 0) { /* a request without an approval has not hidden them */
            printf(", %s at revision %" PRId64, is_canceled ? "visible again" : "hidden",
                   hidden->revision);
        }
        if (!is_canceled) {
            fputs(" by ", stdout);
            text_print((struct strongroom_bytes){hidden->requester, strlen(hidden->requester)},
                       false);
            printf("; end of the grace period: %s", sr_rfc3339_text(hidden->due_ms, due));
        }
        putchar('\n');
        (void)fflush(stdout);
    }
    json_t *result =
        json_pack("{sb sI sI sI sI}", "hidden", !is_canceled, "records",
                  (json_int_t)hidden->records, "revision", (json_int_t)hidden->revision, "time_ms",
                  (json_int_t)hidden->time_ms, "due_ms", (json_int_t)hidden->due_ms);
    if (!is_canceled) {
        erase_print_details(result, hidden);
    }
    result = text_to_json(result, "requester",
                          (struct strongroom_bytes){hidden->requester, strlen(hidden->requester)});
    return text_to_json(result, "subject", subject);
}

json_t *erase_print_state(const char *subject, const Strongroom__V1__ErasureQueryResponse *found)
{
    const char *state = "none";
    const char *meaning = "no erasure is in effect; the audit log shows any earlier one";
    if (found->state == STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__DESTROYING) {
        state = "destroying";
        meaning = "the records are deleted, but their key is not destroyed everywhere yet";
    } else if (found->state == STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__COMPLETE) {
        state = "complete";
        meaning = "the erasure is complete";
    }
    if (erase_is_undecided(found->record)) {
        meaning = "its erasure is requested, but it is unchanged so far";
    }
    json_t *result = NULL;
    if (found->request != NULL) {
        state = "hidden";
        result = erase_print_hidden(found->request, false);
    } else {
        result = text_to_json(json_object(), "subject", strongroom_text(subject));
        if (!output_is_json()) {
            text_print(strongroom_text(subject), false);
            printf(": %s\n", meaning);
        }
    }
    output_result(NULL, "%s", found->held ? "  it is under a legal hold\n" : "");
    json_object_set_new(result, "state", json_string(state));
    json_object_set_new(result, "held", json_boolean(found->held));
    return result;
}

static json_t *print_superseded(const Strongroom__V1__ReadableBackup *backup)
{
    char date[SR_RFC3339_CHARS];
    output_result(NULL,
                  "  target %-12s the backups of the superseded cluster %016" PRIx64 ", until %s\n",
                  backup->target, backup->cluster_id,
                  backup->expires_ms != 0 ? sr_rfc3339_text(backup->expires_ms, date)
                                          : "`strongroom takeover discard` lets them expire");
    return json_pack("{ss ss so sI}", "target", backup->target, "type", "superseded", "cluster",
                     sr_json_id(backup->cluster_id), "expires_ms", (json_int_t)backup->expires_ms);
}

static json_t *print_removed(const Strongroom__V1__ReadableBackup *backup)
{
    output_result(NULL,
                  "  target %-12s the backups from before its removal, unless you have deleted "
                  "them\n",
                  backup->target);
    return json_pack("{ss ss si}", "target", backup->target, "type", "removed", "expires_ms", 0);
}

json_t *erase_print_readable(const Strongroom__V1__ErasureStatusResponse *status)
{
    json_t *list = json_array();
    char date[SR_RFC3339_CHARS];
    if (status == NULL || status->state->legacy == NULL) {
        return list;
    }
    if (status->n_readable_backups > 0) {
        uint64_t last_ms = erase_last_expiry_ms(status);
        output_result(NULL,
                      "these backups MAY HOLD READABLE VALUES of erased subjects, from before "
                      "their pattern; %s%s\n",
                      last_ms != 0 ? "the last expires by " : "not all of them expire",
                      last_ms != 0 ? sr_rfc3339_text(last_ms, date) : "");
    }
    for (size_t i = 0; i < status->n_readable_backups; i++) {
        const Strongroom__V1__ReadableBackup *backup = status->readable_backups[i];
        if (backup->is_removed || backup->cluster_id != 0) {
            json_array_append_new(list, backup->is_removed ? print_removed(backup)
                                                           : print_superseded(backup));
            continue;
        }
        char name[48] = "incremental backups up to";
        if (backup->sequence != 0) {
            (void)snprintf(name, sizeof(name), "full backup %" PRIu64 " of", backup->sequence);
        }
        json_array_append_new(list, json_pack("{ss ss sI sI sI}", "target", backup->target, "type",
                                              backup->sequence != 0 ? "full" : "incremental",
                                              "sequence", (json_int_t)backup->sequence, "revision",
                                              (json_int_t)backup->revision, "expires_ms",
                                              (json_int_t)backup->expires_ms));
        output_result(NULL, "  target %-12s %s revision %" PRId64 ", until %s\n", backup->target,
                      name, backup->revision, sr_rfc3339_text(backup->expires_ms, date));
    }
    for (size_t i = 0; i < status->state->n_previous_clusters; i++) {
        output_result(NULL,
                      "backups of the previous cluster %016" PRIx64
                      " may hold readable values of erased subjects\n",
                      status->state->previous_clusters[i]);
    }
    return list;
}

void erase_print_status(const Strongroom__V1__ErasureStatusResponse *status, json_t *hidden,
                        json_t *requests)
{
    const Strongroom__ErasureState *state = status->state;
    json_t *patterns = json_array();
    json_t *pending = json_array();
    for (size_t i = 0; i < state->n_patterns; i++) {
        const Strongroom__SubjectPattern *pattern = state->patterns[i];
        json_array_append_new(patterns, json_pack("{ss sI}", "pattern", pattern->text,
                                                  "after_revision", (json_int_t)pattern->revision));
        output_result(
            NULL, "pattern %s: values after revision %" PRId64 " are encrypted with subject keys\n",
            pattern->text, pattern->revision);
    }
    output_result(NULL, "%s%" PRIu64 " subjects, %" PRIu64 " erasures, %" PRIu64 " complete\n",
                  state->n_patterns == 0 ? "the policy has no erasure.subjects: " : "",
                  status->subjects, state->erasures, state->completed);
    for (size_t i = 0; i < state->n_pending; i++) {
        json_array_append_new(pending, erase_print_entry("pending", state->pending[i]));
    }
    char key[SR_FINGERPRINT_CHARS + 1] = "";
    if (status->certificate_key.len == SR_SIGNING_BYTES) {
        sr_fingerprint(status->certificate_key.data, key);
        output_result(NULL, "certificates are signed by %s\n", key);
    }
    json_t *holders = erase_print_holders(status, state->erasures);
    json_t *former = erase_print_former(status, state->erasures);
    json_t *readable = erase_print_readable(status);
    output_result(json_pack("{ss so so sI sI sI sI so so so so so sI}", "certificate_key", key,
                            "requests", requests, "patterns", patterns, "grace_period_ms",
                            (json_int_t)status->grace_period_ms, "subjects",
                            (json_int_t)status->subjects, "erasures", (json_int_t)state->erasures,
                            "completed", (json_int_t)state->completed, "hidden", hidden, "pending",
                            pending, "holders", holders, "former_holders", former,
                            "readable_backups", readable, "readable_until_ms",
                            (json_int_t)erase_last_expiry_ms(status)),
                  "");
}
