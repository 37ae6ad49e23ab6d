/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the origin of an imported version, which is its original time and author, from a line of
 * the input. The texts of a result are borrowed from that line. SR_INVALID: the time is missing or
 * in the future, or a value is invalid. No error quotes a value.
 */
#ifndef SR_CLI_KV_IMPORT_ORIGIN_H
#define SR_CLI_KV_IMPORT_ORIGIN_H

#include "base/err.h"
#include "client/lib/strongroom.h"
#include "storage/policy/json_path.h"

/* For a @line with the fields of `strongroom history --json`, or with an `origin`. */
int import_origin_of_line(const struct sr_json_value *line, struct strongroom_origin *ret,
                          struct sr_err *err);
/* For a @document in which the paths select the values. @author may be NULL, or select nothing. */
int import_origin_of_document(const struct sr_json_value *document, const struct sr_json_path *time,
                              const struct sr_json_path *author, struct strongroom_origin *ret,
                              struct sr_err *err);

#endif
