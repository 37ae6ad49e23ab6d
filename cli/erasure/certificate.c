/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom erase certificate`, which prints the response of Review.DescribeErasure.
 * Clients have chosen the names and the reasons, so they are escaped, and cannot forge a line.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 8.
 */
#include "cli/erasure/certificate.h"

#include <inttypes.h>

#include "base/base64.h"
#include "base/rfc3339.h"
#include "cli/erasure/erase_record.h"
#include "cli/rpc/remote.h"
#include "cli/util/output.h"
#include "proto/message.h"
#include "storage/erasure/certificate.h"

static const char *state_of(const Strongroom__V1__DescribeErasureResponse *erasure)
{
    static const char *const names[] = {"none", "hidden", "destroying", "complete"};
    size_t state = erasure->state;
    return state < sizeof(names) / sizeof(names[0]) ? names[state] : "unknown";
}

static bool has_count(const Strongroom__V1__DescribeErasureResponse *erasure)
{
    return erasure->destruction != NULL ||
           erasure->state == STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__HIDDEN;
}

/* ---- JSON, in which null means unknown or not yet ---- */

static json_t *time_json(uint64_t time_ms)
{
    char time[SR_RFC3339_CHARS];
    return time_ms != 0 ? json_string(sr_rfc3339_text(time_ms, time)) : json_null();
}

static json_t *decision_json(const Strongroom__V1__ErasureDecision *decision)
{
    if (decision == NULL) {
        return json_null();
    }
    return json_pack(
        "{so so so so}", "time", time_json(decision->time_ms), "author",
        sr_json_string(decision->author), "reason", sr_json_string(decision->reason), "entry",
        decision->entry != 0 ? json_integer((json_int_t)decision->entry) : json_null());
}

static json_t *erasure_json(struct strongroom_bytes subject,
                            const Strongroom__V1__DescribeErasureResponse *erasure)
{
    json_t *object = text_to_json(json_object(), "subject", subject);
    sr_json_set_text(object, "cluster", erasure->cluster);
    json_object_set_new(object, "time", time_json(erasure->time_ms));
    sr_json_set_text(object, "state", state_of(erasure));
    json_object_set_new(object, "request", decision_json(erasure->request));
    json_object_set_new(object, "destruction", decision_json(erasure->destruction));
    json_object_set_new(object, "records",
                        has_count(erasure) ? json_integer((json_int_t)erasure->records)
                                           : json_null());
    json_object_set_new(object, "due", time_json(erasure->due_ms));
    json_object_set_new(object, "completed", time_json(erasure->completed_ms));
    json_t *locations = sr_json_set_array(object, "locations");
    for (size_t i = 0; i < erasure->n_locations; i++) {
        const Strongroom__V1__ErasureLocation *location = erasure->locations[i];
        json_array_append_new(
            locations,
            json_pack("{so so sb so so}", "kind", sr_json_string(location->kind), "name",
                      sr_json_string(location->name), "destroyed", location->is_destroyed, "time",
                      time_json(location->destroyed_ms), "note", sr_json_string(location->note)));
    }
    json_t *limitations = sr_json_set_array(object, "limitations");
    for (size_t i = 0; i < erasure->n_limitations; i++) {
        json_array_append_new(limitations, sr_json_string(erasure->limitations[i]));
    }
    return object;
}

static json_t *base64_json(ProtobufCBinaryData bytes)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_base64_encode(sr_bytes_from(bytes), &text);
    sr_buf_append_u8(&text, 0);
    return json_string((const char *)text.data);
}

/* Sets @ret to the fingerprint of the key that has signed @erasure. Returns false if none has. */
static bool find_signer(const Strongroom__V1__DescribeErasureResponse *erasure,
                        char ret[SR_FINGERPRINT_CHARS + 1])
{
    SR_AUTO(sr_buf_close) struct sr_buf statement = {0};
    uint8_t signer[SR_SIGNING_BYTES];
    if (sr_erasure_certificate_open(sr_bytes_from(erasure->certificate), &statement, signer,
                                    &(struct sr_err){0}) != SR_OK) {
        return false;
    }
    sr_fingerprint(signer, ret);
    return true;
}

/* `erase verify` compares filed certificates with this result, years after they were printed. So
 * the JSON of a statement must never change: print a new field only if the statement has it. */
json_t *erase_certificate_json(struct strongroom_bytes subject,
                               const Strongroom__V1__DescribeErasureResponse *erasure)
{
    char signer[SR_FINGERPRINT_CHARS + 1];
    bool is_signed = find_signer(erasure, signer);
    json_t *object = erasure_json(subject, erasure);
    json_object_set_new(object, "canceled_by_hold", decision_json(erasure->canceled_by_hold));
    json_object_set_new(object, "earlier",
                        erasure->earlier != NULL ? erasure_json(subject, erasure->earlier)
                                                 : json_null());
    json_object_set_new(object, "record", erase_record_json(erasure->record));
    json_object_set_new(object, "signed_by", is_signed ? json_string(signer) : json_null());
    json_object_set_new(object, "certificate",
                        is_signed ? base64_json(erasure->certificate) : json_null());
    return object;
}

/* ---- Text ---- */

static void print_between(const char *before, const char *text, const char *after)
{
    fputs(before, stdout);
    text_print(strongroom_text(text), false);
    fputs(after, stdout);
}

static void print_time(const char *label, uint64_t time_ms)
{
    char time[SR_RFC3339_CHARS];
    if (time_ms != 0) {
        printf("%-11s%s\n", label, sr_rfc3339_text(time_ms, time));
    }
}

static void print_decision(const char *label, const Strongroom__V1__ErasureDecision *decision)
{
    char time[SR_RFC3339_CHARS];
    if (decision == NULL) {
        return;
    }
    printf("%-11s%s", label, sr_rfc3339_text(decision->time_ms, time));
    print_between(decision->author[0] != 0 ? " by " : " automatically", decision->author, "");
    if (decision->entry != 0) {
        printf(" (audit entry %" PRIu64 ")", decision->entry);
    }
    print_between(": ", decision->reason, "\n");
}

static void print_location(const Strongroom__V1__ErasureLocation *location)
{
    char time[SR_RFC3339_CHARS];
    print_between("  ", location->kind, " ");
    print_between("", location->name, location->is_destroyed ? ": destroyed" : ": NOT destroyed");
    if (location->destroyed_ms != 0) {
        printf(" by %s", sr_rfc3339_text(location->destroyed_ms, time));
    }
    print_between(location->note[0] != 0 ? "; " : "", location->note, "\n");
}

static void print_evidence(const Strongroom__V1__DescribeErasureResponse *erasure)
{
    print_decision("requested", erasure->request);
    print_decision("deleted", erasure->destruction);
    if (has_count(erasure)) {
        printf("records    %" PRIu64 "\n", erasure->records);
    }
    print_time("due", erasure->due_ms);
    print_time("completed", erasure->completed_ms);
    fputs(erasure->n_locations > 0 ? "copies of the key:\n" : "", stdout);
    for (size_t i = 0; i < erasure->n_locations; i++) {
        print_location(erasure->locations[i]);
    }
    puts("limitations:");
    for (size_t i = 0; i < erasure->n_limitations; i++) {
        print_between("  ", erasure->limitations[i], "\n");
    }
}

void erase_certificate_print(struct strongroom_bytes subject,
                             const Strongroom__V1__DescribeErasureResponse *erasure)
{
    fputs("subject    ", stdout);
    text_print(subject, false);
    putchar('\n');
    print_between("cluster    ", erasure->cluster, "\n");
    print_time("as of", erasure->time_ms);
    print_between("erasure    ", state_of(erasure), "\n");
    print_evidence(erasure);
    if (erasure->record != NULL) {
        puts("\nthe register has this request:");
        erase_record_print(stdout, erasure->record);
    }
    if (erasure->canceled_by_hold != NULL) {
        puts("\na legal hold has canceled the last request; make it again after the release");
        if (erasure->canceled_by_hold->entry != 0) {
            print_decision("requested", erasure->canceled_by_hold);
        }
    }
    if (erasure->earlier != NULL) {
        puts("\nan earlier erasure:");
        print_evidence(erasure->earlier);
    }
}

static void print_response(struct strongroom_bytes subject,
                           const Strongroom__V1__DescribeErasureResponse *erasure)
{
    char signer[SR_FINGERPRINT_CHARS + 1];
    if (output_is_json()) {
        output_object(erase_certificate_json(subject, erasure));
        return;
    }
    erase_certificate_print(subject, erasure);
    if (find_signer(erasure, signer)) {
        printf("\nsigned by %s; --json prints the form that `strongroom erase verify` checks\n",
               signer);
    }
}

int erase_certificate(struct command_context *ctx)
{
    SR_AUTO(sr_buf_close) struct sr_buf token = {0};
    Strongroom__V1__DescribeErasureRequest request = STRONGROOM__V1__DESCRIBE_ERASURE_REQUEST__INIT;
    request.subject = sr_binary_from(sr_bytes_of(ctx->args[0]));
    const Strongroom__V1__DescribeErasureResponse *page = NULL;
    do {
        request.page_token = sr_binary_from(sr_buf_bytes(&token));
        sr_arena_reset(&command_remote(ctx)->arena);
        page = command_call(ctx, SR_METHOD_REVIEW_DESCRIBE_ERASURE, REMOTE_READ, &request.base);
        sr_buf_clear(&token);
        sr_buf_append(&token, page->next_page_token.data, page->next_page_token.len);
    } while (token.size > 0);
    print_response(strongroom_text(ctx->args[0]), page);
    if (page->state == STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__COMPLETE) {
        return EXIT_DONE;
    }
    return page->state == STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__NONE ? EXIT_NOT_FOUND
                                                                              : EXIT_UNKNOWN;
}
