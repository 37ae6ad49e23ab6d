/* SPDX-License-Identifier: Apache-2.0
 *
 * Exports which encryption keys are overdue for rotation.
 */
#include <stdio.h>

#include "node/admin/exposition.h"
#include "node/admin/metrics_page.h"

struct numbers {
    struct sr_gauge overdue;
    char labels[24];
};

static const struct sr_family families[] = {
    SR_FAMILY(
        GAUGE, struct numbers, overdue, "key_overdue",
        "Whether the active key exceeds its maximum age, or a previous data key is still in use."),
};

void sr_encryption_metrics(const struct sr_admin_options *node, struct sr_buf *page)
{
    struct numbers numbers[SR_KEY_KINDS] = {0};
    struct sr_series series[SR_KEY_KINDS];
    size_t count = 0;
    if (node->list_keys == NULL) {
        return;
    }
    struct sr_key_list *list = node->list_keys(node->arg);
    for (const struct sr_key_info *key = list->keys; key < list->keys + list->count; key++) {
        struct numbers *own = &numbers[key->kind];
        if (key->state == NULL && key->kind != SR_RECOVERY_KEY) {
            sr_gauge_set(&own->overdue, key->due_ms != 0 && key->due_ms < sr_clock_wall_ms());
            (void)snprintf(own->labels, sizeof(own->labels), "kind=\"%s\"",
                           sr_key_kind_name(key->kind));
            series[count++] = (struct sr_series){own, own->labels};
        } else if (key->kind == SR_DATA_KEY) {
            sr_gauge_set(&own->overdue, 1);
        }
    }
    sr_free(list);
    sr_exposition_families(page, families, sizeof(families) / sizeof(families[0]), series, count);
}
