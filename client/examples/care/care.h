/* SPDX-License-Identifier: Apache-2.0
 *
 * A care-record service over HTTP. It keeps nothing itself, so any number of them can run.
 *
 *     POST /people/ID/notes    {"carer": "", "text": ""} appends a visit note
 *     PUT  /people/ID/plan/N   the same body makes version N of the care plan; 409: it exists
 *     GET  /people/ID          the plan and the notes; with ?at=MS as they were, in ms since 1970
 *     GET  /people/ID/changes  server-sent events; with ?after=REVISION all since that read
 *     GET  /?ID                a page that shows the record as it changes
 *
 * It listens on the loopback address, and does not ask who calls. A real service has to.
 *
 * The keys are "care/ID/notes/NUMBER" and "care/ID/plan/NUMBER". Each value is an entry: the body,
 * and "at", the time by this service's clock. Nothing is overwritten. So the past can be read for
 * as long as the record is kept, while old revisions of a key end with the next compaction.
 *
 * Each connection has a thread, and all share one client. All functions here wait for the cluster.
 */
#ifndef CARE_H
#define CARE_H

#include <jansson.h>
#include <microhttpd.h>
#include <strongroom.h>

#define KEY_BYTES 128

struct person {
    struct strongroom *client;
    char prefix[80]; /* "care/ID/" */
};

struct reply {
    unsigned status;
    struct MHD_Response *response; /* the receiver destroys it; NULL: no memory */
};

/* ---- records.c ---- */

/* Append @entry to the visit notes. */
struct reply add_note(const struct person *person, const char *entry);
/* Make @entry the plan's @version, if the one before is still the newest. */
struct reply revise_plan(const struct person *person, int64_t version, const char *entry);
/* The record, without what was written after @at_ms. */
struct reply read_record(const struct person *person, int64_t at_ms);
/* The entry in @record, with its "kind" and "number". The caller owns it. NULL: it has none. */
json_t *entry_of(const struct strongroom_record *record);

/* ---- changes.c ---- */

/* An endless reply with the entries from @revision on; 0: from now on. */
struct reply follow_changes(const struct person *person, int64_t revision);

/* ---- page.c ---- */

extern const char page[];

/* ---- main.c ---- */

/* A reply with @body, which it takes over. */
struct reply reply_json(unsigned status, json_t *body);
/* A reply that says what is wrong. */
struct reply reply_error(unsigned status, const char *message);
/* The reply to a call that has failed with @result. */
struct reply reply_failure(const struct strongroom_result *result);

#endif
