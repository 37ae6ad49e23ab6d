/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares a care-record HTTP service. It is stateless, so any number of instances can run.
 *
 *      POST /people/ID/notes    {"carer": "", "text": ""} appends a visit note
 *      PUT  /people/ID/plan/N   the same body creates version N of the care plan; 409: it exists
 *      GET  /people/ID          the plan and the notes; with ?at=MS as of that time (ms since 1970)
 *      GET  /people/ID/changes  server-sent events; with ?after=REVISION all since that read
 *      GET  /?ID                a page that shows the record as it changes
 *
 * It listens on the loopback address and does not authenticate callers. A real service must.
 *
 * The keys are "care/ID/notes/NUMBER" and "care/ID/plan/NUMBER". Each value is an entry: the body
 * plus "at", a timestamp from this service's clock. Nothing is overwritten, so history stays
 * readable as long as the record exists, whereas compaction removes old revisions of a key.
 *
 * Each connection has a thread, and all share one client. All functions block on the cluster.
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
    struct MHD_Response *response; /* the receiver destroys it; NULL: out of memory */
};

/* ---- records.c ---- */

/* Append @entry to the visit notes. */
struct reply add_note(const struct person *person, const char *entry);
/* Stores @entry as the plan's @version, if the previous version is still the newest. */
struct reply revise_plan(const struct person *person, int64_t version, const char *entry);
/* Reads the record as of @at_ms. */
struct reply read_record(const struct person *person, int64_t at_ms);
/* Returns the entry in @record with its "kind" and "number", or NULL. The caller owns it. */
json_t *entry_of(const struct strongroom_record *record);

/* ---- changes.c ---- */

/* Returns a streaming reply with the entries from @revision on (0: from now on). */
struct reply follow_changes(const struct person *person, int64_t revision);

/* ---- page.c ---- */

extern const char page[];

/* ---- main.c ---- */

/* Builds a JSON reply. Takes ownership of @body. */
struct reply reply_json(unsigned status, json_t *body);
/* Builds an error reply. */
struct reply reply_error(unsigned status, const char *message);
/* Builds the reply for a library call that failed with @result. */
struct reply reply_failure(const struct strongroom_result *result);

#endif
