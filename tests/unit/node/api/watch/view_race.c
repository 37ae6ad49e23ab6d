/* SPDX-License-Identifier: Apache-2.0
 *
 * Commits the pending proposals just after a view was opened, as the storage thread may do. Needs
 * the linker option --wrap=sr_view_open.
 */
#include "tests/unit/node/api/harness.h"

extern struct world *commits_after_view; /* the test sets it, for one view */

/* NOLINTBEGIN(bugprone-reserved-identifier) */
int __real_sr_view_open(struct sr_store *store, struct sr_view **ret, struct sr_err *err);
int __wrap_sr_view_open(struct sr_store *store, struct sr_view **ret, struct sr_err *err);
int __wrap_sr_view_open(struct sr_store *store, struct sr_view **ret, struct sr_err *err)
{
    int status = __real_sr_view_open(store, ret, err);
    struct world *world = commits_after_view;
    commits_after_view = NULL;
    if (world != NULL) {
        commit(world);
    }
    return status;
}
/* NOLINTEND(bugprone-reserved-identifier) */
