/* SPDX-License-Identifier: Apache-2.0
 *
 * Combines the busiest identities that the members report, for `strongroom status --busiest`.
 */
#ifndef SR_CLI_CLUSTER_BUSIEST_H
#define SR_CLI_CLUSTER_BUSIEST_H

#include <jansson.h>

#include "cli/rpc/members.h"

/* Nodes report 32 each. Any that do not fit are ignored. */
#define BUSIEST_MAX 512

/* Initialize to zero. */
struct busiest {
    struct busy_identity {
        const char *name;
        uint64_t calls_per_minute;
        uint64_t apply_us_per_second;
        uint64_t loop_us_per_second;
        uint64_t delayed_calls;
    } identities[BUSIEST_MAX]; /* the busiest first */
    size_t count;
};

/* Adds one member's @response, which must outlive @busiest. */
void busiest_add(struct busiest *busiest, const Members *response);
/* Print the first ten as a table, or return them as a new array. */
void busiest_print(const struct busiest *busiest);
json_t *busiest_json(const struct busiest *busiest);

#endif
