/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides views, each a read snapshot at one revision. Any thread can open one cheaply. A view
 * holds references to the memtables and an LMDB read transaction, which prevents LMDB from reusing
 * old pages, so keep it for only one request or one batch of a long request.
 *
 * Writes continue while a view is open, and do not change the versions that it sees. Only an
 * erasure can make their values unreadable. One thread at a time may use a view.
 */
#ifndef SR_STORAGE_MVCC_VIEW_H
#define SR_STORAGE_MVCC_VIEW_H

#include "storage/mvcc/store.h"

struct sr_view;

/* Opens a view of the published state. Close it before the store. SR_LIMIT: SR_VIEWS_MAX are
 * open, each of which takes one of LMDB's reader slots. If the store has failed, returns its
 * error. */
int sr_view_open(struct sr_store *store, struct sr_view **ret, struct sr_err *err);
void sr_view_close(struct sr_view *view); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_view_close, struct sr_view *);
/* The store on which @view was opened. */
struct sr_store *sr_view_store(const struct sr_view *view);
/* The newest revision that @view sees, and its compact revision (-1: never compacted). */
int64_t sr_view_revision(const struct sr_view *view);
int64_t sr_view_compact_revision(const struct sr_view *view);
/* Whether @revision, which is not a future one, was compacted or was skipped by a restore. A read
 * must then be rejected, because the remaining versions need not be those that a client saw at that
 * revision. */
bool sr_view_lacks_revision(const struct sr_view *view, int64_t revision);
/* The oldest revision at which a watch may start: the compact revision, or the first one since the
 * last restore. A client with an earlier one may have seen changes that the restore lost. */
int64_t sr_view_watch_revision(const struct sr_view *view);

#endif
