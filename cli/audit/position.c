/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts positions in the audit log to and from text.
 */
#include "cli/audit/position.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/util/text.h"

#define CLUSTER_ID_DIGITS 16

bool audit_position_parse(const char *text, struct audit_position *ret)
{
    const char *hash = strchr(text, ':');
    *ret = (struct audit_position){.has_hash = hash != NULL};
    if (hash == NULL) {
        int64_t number = 0;
        bool is_number = text_to_number(text, 0, INT64_MAX, &number);
        ret->link.number = (uint64_t)number;
        return is_number;
    }
    const char *cluster = strchr(hash + 1, ':');
    if (cluster == NULL) {
        return sr_audit_link_parse(text, &ret->link);
    }
    char link[SR_AUDIT_LINK_CHARS];
    size_t link_size = (size_t)(cluster - text);
    const char *id = cluster + 1;
    if (link_size >= sizeof(link) || strlen(id) != CLUSTER_ID_DIGITS ||
        strspn(id, "0123456789abcdef") != CLUSTER_ID_DIGITS) {
        return false;
    }
    memcpy(link, text, link_size);
    link[link_size] = 0;
    ret->cluster_id = strtoull(id, NULL, 16);
    return sr_audit_link_parse(link, &ret->link);
}

const char *audit_position_text(const struct audit_position *position,
                                char out[AUDIT_POSITION_CHARS])
{
    char link[SR_AUDIT_LINK_CHARS];
    (void)snprintf(out, AUDIT_POSITION_CHARS, "%s:%016" PRIx64,
                   sr_audit_link_text(&position->link, link), position->cluster_id);
    return out;
}
