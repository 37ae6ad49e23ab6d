/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the patterns of the merged policy, and those that erasures and requests for them name. The
 * policy that wins can be a third cluster's, which has none of those.
 */
#include "client/cli/offline/takeover_patterns.h"

#include <stdio.h>

#include "proto/subject.h"
#include "storage/state/control/values.h"

static void check_pattern(struct losses *losses, const struct sr_policy *parent,
                          const char *pattern)
{
    char *const *own = parent->erasure.subjects;
    unsigned count = parent->erasure.subjects_count;
    char loss[SR_ERR_TEXT_MAX];
    if (sr_policy_lists(own, count, pattern) || !sr_subject_pattern_is_valid(pattern)) {
        return;
    }
    for (unsigned i = 0; i < count; i++) {
        if (!sr_subject_patterns_overlap(own[i], pattern)) {
            continue;
        }
        (void)snprintf(loss, sizeof(loss),
                       "another cluster has the subject pattern %.140s, which overlaps %.140s of "
                       "these records: that pattern and its erasures are not included",
                       pattern, own[i]);
        if (!losses_include(losses, loss)) {
            losses_add(losses, "to keep them, start from that cluster", "%s", loss);
        }
    }
}

void takeover_list_pattern_conflicts(struct losses *losses, const struct sr_policy *parent,
                                     struct sr_bytes rows)
{
    SR_AUTO(sr_policy_close) struct sr_policy merged = {0};
    if (sr_control_later_policy(rows, &(struct sr_control_stamp){0}, &merged)) {
        for (unsigned i = 0; i < merged.erasure.subjects_count; i++) {
            check_pattern(losses, parent, merged.erasure.subjects[i]);
        }
    }
    struct sr_reader reader = sr_reader_of(rows.data, rows.size);
    struct sr_control_row row;
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    while (sr_control_row_read(&reader, &row)) {
        Strongroom__ControlValue *value = NULL;
        bool is_hidden = row.id[0] == SR_CONTROL_KIND(HIDDEN);
        sr_arena_reset(&arena);
        /* An invalid row fails the command later, when it is installed. */
        if ((is_hidden || row.id[0] == SR_CONTROL_KIND(ERASURE)) && row.value.size > 0 &&
            sr_control_value_unpack(&row, &arena, &value, &(struct sr_err){0}) == SR_OK) {
            check_pattern(losses, parent,
                          is_hidden ? value->hidden->pattern : value->erasure->pattern);
        }
    }
}
