/* SPDX-License-Identifier: Apache-2.0
 *
 * The settings for erasure: the patterns of subjects, and the place for their keys.
 */
#include <stdio.h>

#include "node/config/validate.h"
#include "proto/limits.h"
#include "proto/subject.h"

int sr_config_validate_erasure(const struct sr_config_source *source,
                               const struct sr_config *config, struct sr_err *err)
{
    char *const *patterns = config->erasure.subjects;
    char path[SR_CONFIG_PATH_MAX];
    for (unsigned i = 0; i < config->erasure.subjects_count; i++) {
        (void)snprintf(path, sizeof(path), "erasure.subjects[%u]", i);
        if (!sr_subject_pattern_is_valid(patterns[i])) {
            return sr_config_reject(source, err, path,
                                    "must be like \"person/*/\": up to %d ASCII characters, a "
                                    "slash at the end, and stars as whole segments",
                                    SR_SUBJECT_PATTERN_BYTES_MAX);
        }
        for (unsigned k = 0; k < i; k++) {
            if (sr_subject_patterns_overlap(patterns[k], patterns[i])) {
                return sr_config_reject(
                    source, err, path,
                    "overlaps erasure.subjects[%u]: a record has only one subject", k);
            }
        }
    }
    return SR_OK;
}

int sr_config_open_subject_keys(const struct sr_config_backup *offsite,
                                const struct sr_config_target *from, struct sr_target **ret,
                                struct sr_err *err)
{
    if (from->subject_keys_url == NULL) {
        return SR_OK;
    }
    struct sr_target_config config =
        sr_target_config_for_url(sr_config_target_of(offsite, from), from->subject_keys_url);
    return sr_target_open(&config, ret, err) == SR_OK ? SR_OK
                                                      : sr_err_prefix(err, "subject_keys_url");
}
