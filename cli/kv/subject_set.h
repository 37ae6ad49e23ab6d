/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps a set of subjects in a JSON object, so that it can be stored in a resume point. The names
 * of its members are in base64, because a subject is arbitrary bytes.
 */
#ifndef SR_CLI_KV_SUBJECT_SET_H
#define SR_CLI_KV_SUBJECT_SET_H

#include "cli/util/text.h"

void subject_set_add(json_t *set, struct strongroom_bytes subject);
/* Whether @key is, or starts with, a subject of @set. */
bool subject_set_covers(const json_t *set, struct strongroom_bytes key);

#endif
