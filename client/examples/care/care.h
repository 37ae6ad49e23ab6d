/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares a care-record HTTP service. It is stateless, so any number of instances can run.
 *
 *      POST   /people/ID/notes        {"carer": "", "text": ""} appends a visit note
 *      PUT    /people/ID/plan/N       the same body becomes version N of the plan; 409: it exists
 *      GET    /people/ID              the plan and the notes; ?at=MS: as of then (ms since 1970)
 *      GET    /people/ID/plan         the plan's newest versions, with their times
 *      GET    /people/ID/changes      server-sent events; with ?after=REVISION all since that read
 *      PUT    /people/ID/letters/NAME stores a document of any size, which GET returns
 *      PUT    /people/ID/number       sets the patient number; 409: another person has it
 *      POST   /search                 finds the people with the patient number in the body
 *      DELETE /people/ID              erases the person, if "care/" has a subject pattern
 *      GET    /?ID                    a page that shows the record as it changes
 *
 * It listens on the loopback address, and trusts the header X-User, which the audit log records as
 * the end user. A real service must authenticate its callers.
 *
 * The keys are under "care/ID/", as docs/modeling-records.md recommends: "record/notes/NUMBER",
 * "record/plan", "letters/NAME", and "number". The plan is overwritten, and the cluster keeps its
 * history and the times. Patient numbers need an index:
 *
 *      strongroom index create care-number --keys care/ --field number --unique
 *
 * Each connection has a thread, and all share one client. All functions block on the cluster.
 */
#ifndef CARE_H
#define CARE_H

#include <jansson.h>
#include <microhttpd.h>
#include <strongroom.h>

#define KEY_BYTES 160

struct person {
    struct strongroom *client;
    char prefix[80];                 /* "care/ID/" */
    struct strongroom_caller caller; /* who made the request */
};

/* The options of a call for @person. */
#define FOR(person) (&(struct strongroom_options){.caller = &(person)->caller})

struct reply {
    unsigned status;
    struct MHD_Response *response; /* the receiver destroys it; NULL: out of memory */
};

/* ---- records.c ---- */

/* Append @entry to the visit notes. */
struct reply add_note(const struct person *person, const char *entry);
/* Stores @entry as the plan's @version, if the previous version is still the newest. */
struct reply revise_plan(const struct person *person, int64_t version, const char *entry);
/* Reads the record as of @at_ms, or as it is if that is negative. */
struct reply read_record(const struct person *person, int64_t at_ms);
struct reply read_plan_history(const struct person *person);
/* Returns the entry in @record with its "kind" and "number", or NULL. The caller owns it. */
json_t *entry_of(const struct strongroom_record *record);

/* ---- letters.c ---- */

/* Initialize with zeros. After a failure, the functions do nothing, and upload_finish reports it.
 */
struct upload {
    struct strongroom_blob *blob;
    const struct strongroom_result *result; /* of the last call; NULL: it has not begun */
};

void upload_begin(struct upload *upload, const struct person *person, const char *name);
void upload_add(struct upload *upload, struct strongroom_bytes data);
struct reply upload_finish(struct upload *upload);
void upload_close(struct upload *upload);
/* Returns a streaming reply. */
struct reply read_letter(const struct person *person, const char *name);

/* ---- people.c ---- */

struct reply set_number(const struct person *person, struct strongroom_bytes number);
struct reply find_people(const struct person *anyone, struct strongroom_bytes number);
struct reply erase_person(const struct person *person);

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
