/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the erasures that a takeover (a restore or a recovery) cannot carry over from other
 * clusters.
 *
 * A subject pattern in the policy defines which key prefix belongs to one person. That person's
 * records are encrypted with one key, which an erasure destroys. A record can have only one
 * subject. If another cluster has added a pattern that overlaps one of the parent, whose records
 * are taken, its erasures do not fit these records. Those people would stay readable, so the
 * operator must accept that as a loss.
 *
 * The patterns come from the merged control rows, which have the latest version of each fact about
 * access from all clusters. The policy that wins that merge can be a third cluster's, and lack the
 * pattern of an erasure. So the rows of erasures, and of requests for them (HIDDEN), are checked as
 * well as the policy.
 */
#include "cli/offline/takeover_patterns.h"

#include <stdio.h>

#include "proto/subject.h"
#include "storage/state/control/values.h"

static void check_pattern(struct losses *losses, const struct sr_policy *parent,
                          const char *pattern)
{
    char *const *own = parent->erasure.subjects;
    unsigned count = parent->erasure.subjects_count;
    /* A pattern that the parent has too would overlap itself, but is no conflict. The text comes
     * from a backup, so it is validated before it is compared. */
    if (sr_policy_lists(own, count, pattern) || !sr_subject_pattern_is_valid(pattern)) {
        return;
    }
    for (unsigned i = 0; i < count; i++) {
        /* A pattern that overlaps none is simply added to the new cluster. */
        if (!sr_subject_patterns_overlap(own[i], pattern)) {
            continue;
        }
        /* Every erased subject has a row with its pattern, but the conflict is listed once. */
        losses_list(losses, SR_LOSS(OVERLAPPING_PATTERN, NULL, pattern, own[i]));
    }
}

void takeover_list_pattern_conflicts(struct losses *losses, const struct sr_policy *parent,
                                     struct sr_bytes rows)
{
    SR_AUTO(sr_policy_close) struct sr_policy merged = {0};
    /* Any policy in the rows is later than the zero stamp. */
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
        /* The arena is limited, so without a reset, the rows of a long list would eventually fail
         * to unpack, and be skipped. */
        sr_arena_reset(&arena);
        /* A row without a value is a removed fact, such as a canceled request. An invalid row fails
         * the command later, when it is installed. Unpacking verifies that the value is of the
         * row's kind, which makes the access to its union safe. */
        if ((is_hidden || row.id[0] == SR_CONTROL_KIND(ERASURE)) && row.value.size > 0 &&
            sr_control_value_unpack(&row, &arena, &value, &(struct sr_err){0}) == SR_OK) {
            check_pattern(losses, parent,
                          is_hidden ? value->hidden->pattern : value->erasure->pattern);
        }
    }
}
