/* SPDX-License-Identifier: Apache-2.0
 *
 * A record can come from a file, so any of its parts may be absent, and all texts are escaped.
 */
#include "cli/erasure/erase_record.h"

#include <inttypes.h>

#include "base/hex.h"
#include "base/rfc3339.h"
#include "cli/erasure/erase_print.h"
#include "cli/util/output.h"
#include "storage/erasure/subject_table.h"

#define ID_CHARS (2 * SR_SUBJECT_ID_BYTES + 1)

static const char *state_of(const Strongroom__ErasureRecord *record)
{
    static const char *const names[] = {"unknown",    "awaiting_approval", "suspended", "hidden",
                                        "destroying", "complete",          "canceled",  "expired"};
    size_t state = record->state;
    return names[state < sizeof(names) / sizeof(names[0]) ? state : 0];
}

static struct strongroom_bytes subject_of(const Strongroom__ErasureRecord *record)
{
    return (struct strongroom_bytes){(const char *)record->subject.data, record->subject.len};
}

static const char *id_of(const Strongroom__ErasureRecord *record, char buffer[ID_CHARS])
{
    return record->subject_id.len == SR_SUBJECT_ID_BYTES
               ? sr_hex(record->subject_id.data, SR_SUBJECT_ID_BYTES, buffer)
               : "";
}

/* ---- JSON ---- */

static json_t *time_json(uint64_t time_ms)
{
    char time[SR_RFC3339_CHARS];
    return time_ms != 0 ? json_string(sr_rfc3339_text(time_ms, time)) : json_null();
}

static json_t *step_json(const Strongroom__ErasureStep *step)
{
    return step == NULL
               ? json_null()
               : json_pack("{so so so}", "time", time_json(step->time_ms), "author",
                           sr_json_string(step->author), "reason", sr_json_string(step->reason));
}

json_t *erase_record_json(const Strongroom__ErasureRecord *record)
{
    if (record == NULL) {
        return json_null();
    }
    char id[ID_CHARS];
    json_t *object =
        json_pack("{ss ss so so so so so so so so sI}", "state", state_of(record), "subject_id",
                  id_of(record, id), "reference", sr_json_string(record->reference), "request",
                  step_json(record->request), "approval", step_json(record->approval), "suspension",
                  step_json(record->suspension), "destruction", step_json(record->destruction),
                  "end", step_json(record->end), "deadline", time_json(record->deadline_ms),
                  "expires", time_json(erase_is_undecided(record) ? record->expires_ms : 0),
                  "records", (json_int_t)record->records);
    if (record->subject.len > 0) {
        text_to_json(object, "subject", subject_of(record));
    }
    erase_add_retention(object, record->retained_until_ms, record->retention_unknown,
                        record->own_date);
    json_t *holders = sr_json_set_array(object, "holders");
    for (size_t i = 0; i < record->n_holders; i++) {
        json_array_append_new(holders,
                              json_pack("{so so}", "kind", sr_json_string(record->holders[i]->kind),
                                        "name", sr_json_string(record->holders[i]->name)));
    }
    return object;
}

/* ---- Text ---- */

static void print_step(FILE *out, const char *label, const Strongroom__ErasureStep *step)
{
    char time[SR_RFC3339_CHARS];
    if (step == NULL) {
        return;
    }
    fprintf(out, "  %-11s%s", label, sr_rfc3339_text(step->time_ms, time));
    erase_print_escaped(out, step->author[0] != 0 ? " by " : "", strongroom_text(step->author));
    erase_print_escaped(out, step->reason[0] != 0 ? ": " : "", strongroom_text(step->reason));
    fputc('\n', out);
}

void erase_record_print(FILE *out, const Strongroom__ErasureRecord *record)
{
    char time[SR_RFC3339_CHARS];
    fprintf(out, "  state:     %s\n", state_of(record));
    if (record->reference[0] != 0) {
        erase_print_escaped(out, "  reference: ", strongroom_text(record->reference));
        fputc('\n', out);
    }
    print_step(out, "requested:", record->request);
    print_step(out, "suspended:", record->suspension);
    print_step(out, "approved:", record->approval);
    print_step(out, "deleted:", record->destruction);
    print_step(out, "closed:", record->end);
    if (record->end == NULL) {
        fprintf(out, "  deadline:  %s\n", sr_rfc3339_text(record->deadline_ms, time));
    }
    if (erase_is_undecided(record) && record->expires_ms != 0) {
        fprintf(out, "  expires:   %s, unless it is approved\n",
                sr_rfc3339_text(record->expires_ms, time));
    }
    (void)fflush(out);
}

void erase_record_print_closed(FILE *out, const Strongroom__ErasureRecord *record)
{
    char id[ID_CHARS];
    if (record->subject.len > 0) {
        erase_print_escaped(out, "erasure of ", subject_of(record));
        fputc('\n', out);
    } else {
        fprintf(out, "erasure of the subject with the ID %s\n", id_of(record, id));
    }
    erase_record_print(out, record);
}

void erase_record_review(FILE *out, const Strongroom__ErasureRecord *record)
{
    erase_print_escaped(out, "erasure of ", subject_of(record));
    fputc('\n', out);
    erase_record_print(out, record);
    fprintf(out, "  records:   %s%" PRIu64 " current, and all earlier versions\n",
            record->has_more_records ? "at least " : "", record->records);
    if (record->retention_unknown && record->retained_until_ms == 0) {
        fputs("  retention: UNKNOWN\n", out);
    } else {
        erase_print_retention_to(out, record->retained_until_ms, record->retention_unknown,
                                 record->own_date);
    }
    (void)fflush(out);
}
