/* SPDX-License-Identifier: Apache-2.0
 *
 * Combines and prints the load of identities. A call is received by one member, so calls and loop
 * time are added up. Every member applies every command, so the apply time is the highest of them.
 */
#include "cli/cluster/busiest.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/object.h"
#include "cli/util/output.h"

#define SHOWN_MAX 10

/* Returns NULL if @name is new, and does not fit. */
static struct busy_identity *find_or_add(struct busiest *busiest, const char *name)
{
    for (size_t i = 0; i < busiest->count; i++) {
        if (strcmp(busiest->identities[i].name, name) == 0) {
            return &busiest->identities[i];
        }
    }
    if (busiest->count == BUSIEST_MAX) {
        return NULL;
    }
    busiest->identities[busiest->count] = (struct busy_identity){.name = name};
    return &busiest->identities[busiest->count++];
}

static int compare_time(const void *left, const void *right)
{
    const struct busy_identity *a = left;
    const struct busy_identity *b = right;
    uint64_t a_us = a->apply_us_per_second + a->loop_us_per_second;
    uint64_t b_us = b->apply_us_per_second + b->loop_us_per_second;
    return a_us == b_us ? strcmp(a->name, b->name) : (a_us < b_us) - (a_us > b_us);
}

void busiest_add(struct busiest *busiest, const Members *response)
{
    for (size_t i = 0; i < response->n_busiest; i++) {
        const Strongroom__V1__IdentityLoad *load = response->busiest[i];
        struct busy_identity *identity = find_or_add(busiest, load->name);
        if (identity == NULL) {
            continue;
        }
        identity->calls_per_minute += load->calls_per_minute;
        identity->loop_us_per_second += load->loop_us_per_second;
        identity->delayed_calls += load->delayed_calls;
        if (load->apply_us_per_second > identity->apply_us_per_second) {
            identity->apply_us_per_second = load->apply_us_per_second;
        }
    }
    qsort(busiest->identities, busiest->count, sizeof(busiest->identities[0]), compare_time);
}

void busiest_print(const struct busiest *busiest)
{
    static const char *const titles[] = {"IDENTITY", "CALLS/MIN", "APPLY", "CLIENT LOOPS",
                                         "DELAYED"};
    struct output_table table;
    output_table_open(&table, titles, sizeof(titles) / sizeof(titles[0]));
    for (size_t i = 0; i < busiest->count && i < SHOWN_MAX; i++) {
        const struct busy_identity *identity = &busiest->identities[i];
        output_table_row(&table);
        output_table_add(&table, 0, strongroom_text(identity->name));
        output_table_set(&table, 1, "%" PRIu64, identity->calls_per_minute);
        output_table_set(&table, 2, "%.1f%%", (double)identity->apply_us_per_second / 1e4);
        output_table_set(&table, 3, "%.1f%%", (double)identity->loop_us_per_second / 1e4);
        output_table_set(&table, 4, "%" PRIu64, identity->delayed_calls);
    }
    output_table_close(&table);
}

json_t *busiest_json(const struct busiest *busiest)
{
    json_t *list = json_array();
    for (size_t i = 0; i < busiest->count && i < SHOWN_MAX; i++) {
        const struct busy_identity *identity = &busiest->identities[i];
        json_t *object = json_object();
        sr_json_set_text(object, "name", identity->name);
        sr_json_set_number(object, "calls_per_minute", identity->calls_per_minute);
        sr_json_set_number(object, "apply_us_per_second", identity->apply_us_per_second);
        sr_json_set_number(object, "loop_us_per_second", identity->loop_us_per_second);
        sr_json_set_number(object, "delayed_calls", identity->delayed_calls);
        json_array_append_new(list, object);
    }
    return list;
}
