/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates and compares the definitions of indexes, which a call or a policy file supplies. A
 * definition has the form of the request that creates the index. Any thread.
 */
#ifndef SR_STORAGE_POLICY_INDEX_DEFINITION_H
#define SR_STORAGE_POLICY_INDEX_DEFINITION_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"
#include "proto/index.pb-c.h"
#include "proto/limits.h"

/* Memory for the fields of one definition, which points to `list`. Zero it at first. */
struct sr_index_fields {
    Strongroom__V1__IndexField *list[SR_INDEX_FIELDS_MAX];
    size_t count;
    Strongroom__V1__IndexField messages[SR_INDEX_FIELDS_MAX];
};

/* Appends a plain field without paths, and returns it. @fields must not be full. */
Strongroom__V1__IndexField *sr_index_fields_add(struct sr_index_fields *fields);

/* SR_INVALID names the invalid member and its rule in @err, which may be NULL:
 * "fields[0].paths[1]: at byte 3: expected . or [". It quotes nothing of @definition. */
int sr_index_definition_check(const Strongroom__V1__IndexCreateRequest *definition,
                              struct sr_err *err);
/* Whether both have the same entries and enforce the same rule. The name is not compared, and
 * neither is allow_empty, which concerns only a notice. */
bool sr_index_definitions_equal(const Strongroom__V1__IndexCreateRequest *a,
                                const Strongroom__V1__IndexCreateRequest *b);
/* Appends the fields of @definition for a person to read: "$.code, time $.start or $.end". */
void sr_index_describe_fields(const Strongroom__V1__IndexCreateRequest *definition,
                              struct sr_buf *out);
/* Returns the lowest feature level that has all members of @definition. */
unsigned sr_index_feature_level(const Strongroom__V1__IndexCreateRequest *definition);
/* Returns the definition of @index, which borrows from it. */
Strongroom__V1__IndexCreateRequest sr_index_definition_of(const Strongroom__V1__IndexStatus *index);
/* Returns an index without an ID in the state BUILDING, which borrows from @definition. */
Strongroom__V1__IndexStatus sr_index_defined(const Strongroom__V1__IndexCreateRequest *definition);
/* Whether @index has a valid ID, definition, and state, and is within the limits. The functions of
 * storage/state/index need that. */
bool sr_index_is_valid(const Strongroom__V1__IndexStatus *index);

#endif
