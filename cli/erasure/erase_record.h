/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the record of a request for an erasure (ErasureRecord in proto/subjects.proto).
 */
#ifndef SR_CLI_ERASURE_ERASE_RECORD_H
#define SR_CLI_ERASURE_ERASE_RECORD_H

#include <jansson.h>
#include <stdio.h>

#include "proto/subjects.pb-c.h"

/* Returns the JSON form of @record, or null if it is NULL. */
json_t *erase_record_json(const Strongroom__ErasureRecord *record);
/* Prints the state, the decisions, and the dates of @record to @out, in indented lines. */
void erase_record_print(FILE *out, const Strongroom__ErasureRecord *record);
/* The same, after a line with its subject. */
void erase_record_review(FILE *out, const Strongroom__ErasureRecord *record);
/* Like erase_record_print, after a line with the subject of the closed @record, or with its ID. */
void erase_record_print_closed(FILE *out, const Strongroom__ErasureRecord *record);

#endif
