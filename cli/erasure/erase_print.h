/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the output of `strongroom erase`. Text is printed immediately, but JSON is one object at
 * the end, so these functions also return JSON, which the caller owns.
 */
#ifndef SR_CLI_ERASURE_ERASE_PRINT_H
#define SR_CLI_ERASURE_ERASE_PRINT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

#include "cli/util/text.h"
#include "node/report/statuses.h"
#include "proto/erasure.pb-c.h"

/* Prints which members and targets have destroyed the key of erasure @number. @status may be
 * NULL. */
json_t *erase_print_holders(const Strongroom__V1__ErasureStatusResponse *status, uint64_t number);
/* Prints the former key holders, and whether each may have the key of erasure @number. @status may
 * be NULL. */
json_t *erase_print_former(const Strongroom__V1__ErasureStatusResponse *status, uint64_t number);
/* Prints one line that starts with @word. */
json_t *erase_print_entry(const char *word, const Strongroom__ErasureEntry *entry);
/* Prints a hidden subject, or with @is_canceled, one that is visible again. */
json_t *erase_print_hidden(const Strongroom__HiddenSubject *hidden, bool is_canceled);
/* Prints what the confirmation of @request needs to @out, even in JSON mode: the subject, the
 * number of its records, the requester, the reason, and the end of the retention period. */
void erase_print_review(FILE *out, const Strongroom__HiddenSubject *request);
/* Prints the number of records, the reason, and the retention of @request, and adds them to
 * @object. */
void erase_print_details(json_t *object, const Strongroom__HiddenSubject *request);
/* Prints the end of a retention period, and adds it to @object. @until_ms is 0 if there is none, or
 * if only @own_date is known. With @is_unknown, it is the latest possible end. */
void erase_print_retention(json_t *object, uint64_t until_ms, bool is_unknown,
                           Strongroom__RetainUntil own_date);
/* Prints the state of the last erasure of @subject. */
json_t *erase_print_state(const char *subject, const Strongroom__V1__ErasureQueryResponse *found);
/* Prints the backups that may hold readable values of erased subjects. @status may be NULL. */
json_t *erase_print_readable(const Strongroom__V1__ErasureStatusResponse *status);
/* Prints the rest of `erase status`. Takes the array @hidden, of the results of erase_print_hidden.
 */
void erase_print_status(const Strongroom__V1__ErasureStatusResponse *status, json_t *hidden,
                        json_t *requests);

/* Whether @record, which may be NULL, leaves its subject unchanged until a person decides it. */
static inline bool erase_is_undecided(const Strongroom__ErasureRecord *record)
{
    return record != NULL &&
           (record->state == STRONGROOM__ERASURE_RECORD__STATE__AWAITING_APPROVAL ||
            record->state == STRONGROOM__ERASURE_RECORD__STATE__SUSPENDED);
}

/* Prints @label, and then @text with its control characters escaped. */
void erase_print_escaped(FILE *out, const char *label, struct strongroom_bytes text);
/* The two halves of erase_print_retention: its line, and its JSON fields. */
void erase_print_retention_to(FILE *out, uint64_t until_ms, bool is_unknown,
                              Strongroom__RetainUntil own_date);
void erase_add_retention(json_t *object, uint64_t until_ms, bool is_unknown,
                         Strongroom__RetainUntil own_date);

#endif
