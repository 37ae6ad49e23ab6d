/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts a policy to its canonical list of settings, and compares two policies. These functions
 * use nothing but their arguments.
 */
#ifndef SR_STORAGE_POLICY_DIFF_H
#define SR_STORAGE_POLICY_DIFF_H

#include "storage/policy/policy.h"

/* Every setting that has a value, in the order of the table. The defaults are included, so that a
 * version with other defaults changes no cluster's policy. */
struct sr_policy_settings {
    Strongroom__V1__PolicyApplyRequest request;
    struct sr_policy_entry *entries;
};

void sr_policy_settings_open(struct sr_policy_settings *ret, const struct sr_policy *policy);
void sr_policy_settings_close(struct sr_policy_settings *settings);
/* Returns a hash of the settings of @policy. It detects mistakes, not attacks. */
uint64_t sr_policy_id(const struct sr_policy *policy);

struct sr_policy_difference {
    const char *path; /* for a list whose order does not matter, without an index */
    const char *from; /* NULL: it is added */
    const char *to;   /* NULL: it is removed */
    bool weakens;
};

typedef void sr_policy_each(void *arg, const struct sr_policy_difference *difference);

/* In ascending order of significance. */
enum sr_policy_order { SR_POLICY_SAME, SR_POLICY_DIFFERENT, SR_POLICY_WEAKER };

/* Returns how @to relates to @from, and calls @each, unless it is NULL, for every difference. The
 * strings of a difference are valid during that call. Declarations are ignored. */
enum sr_policy_order sr_policy_compare(const struct sr_policy *from, const struct sr_policy *to,
                                       sr_policy_each *each, void *arg);

#endif
