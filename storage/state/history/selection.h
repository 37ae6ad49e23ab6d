/* SPDX-License-Identifier: Apache-2.0
 *
 * An export and a change feed select keys in the same way: by an interval, which is what is
 * authorized, and by an optional key pattern (proto/subject.h), which narrows it. @pattern is valid
 * or empty. Call the functions that take a view on its thread.
 */
#ifndef SR_STORAGE_STATE_HISTORY_SELECTION_H
#define SR_STORAGE_STATE_HISTORY_SELECTION_H

#include "storage/mvcc/mvcc.h"

bool sr_selection_contains(const struct sr_interval *interval, const char *pattern,
                           struct sr_bytes key);
/* Whether any key that begins with @subject can be selected. */
bool sr_selection_overlaps(const struct sr_interval *interval, const char *pattern,
                           struct sr_bytes subject);
/* Whether @revision cannot be read for the selected keys, not even from retained history. */
bool sr_selection_lacks_revision(const struct sr_view *view, const struct sr_interval *interval,
                                 const char *pattern, int64_t revision);
/* Whether one retention or hold keeps all further versions of the selected keys. */
bool sr_selection_is_retained(const struct sr_view *view, const struct sr_interval *interval,
                              const char *pattern);

#endif
