/* SPDX-License-Identifier: Apache-2.0
 *
 * Concludes from the tests of its locations what a backup target can guarantee.
 */
#ifndef SR_CLI_BACKUP_CHECK_GUARANTEES_H
#define SR_CLI_BACKUP_CHECK_GUARANTEES_H

#include "cli/backup/check/location.h"

#define GUARANTEE_COUNT 5

/* From the best to the worst. */
enum guarantee_conclusion { GUARANTEE_YES, GUARANTEE_LIMITED, GUARANTEE_UNKNOWN, GUARANTEE_NO };

/* The strings are static, or borrowed from a location. */
struct guarantee {
    const char *name;
    const char *text;
    const char *remedy; /* NULL: none, or the text has it */
    char duration[192]; /* if not empty, it replaces the text */
    enum guarantee_conclusion conclusion;
    bool needs_attention; /* the target's settings call for more than was shown */
};

/* @keys is the same as @backups if the target has no subject_keys_url. */
void guarantees_conclude(const struct check_location *backups, const struct check_location *keys,
                         struct guarantee ret[GUARANTEE_COUNT]);

#endif
