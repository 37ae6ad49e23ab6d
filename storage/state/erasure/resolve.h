/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds subjects by their IDs, for Erasure.Resolve (proto/erasure.proto). A subject is the key
 * prefix of one person's records, and its ID is a truncated hash of that. A control row records a
 * change that another cluster must repeat after a takeover.
 *
 * The control row of an erasure is kept forever, so it has only a hash of the subject. To repeat
 * that erasure, `strongroom takeover merge` needs the subject itself, which only the keys of its
 * records have. A client that listed those would appear in the audit log of every person.
 */
#ifndef SR_STORAGE_STATE_ERASURE_RESOLVE_H
#define SR_STORAGE_STATE_ERASURE_RESOLVE_H

#include "proto/erasure.pb-c.h"
#include "storage/mvcc/view.h"
#include "storage/policy/policy.h"

/* Whether @request has 1 to SR_RESOLVE_IDS_MAX IDs of the right size, in strictly ascending order,
 * as the binary search requires, and a token that is not too long. Pure. A request has many IDs so
 * that one scan of the store finds them all. The token is the key at which the next page starts,
 * so the server keeps nothing between pages. */
bool sr_resolve_request_is_valid(const Strongroom__V1__ResolveRequest *request);
/* Reads one page for the valid @request in @view, with the work of one batch of a range, and
 * appends the packed ResolveResponse, without its header, to @body. An error means that the store
 * has failed, and @body may then have a part of the page. Call it on the thread of @view. It checks
 * no permissions, and both the subjects and the token reveal keys, so the caller must admit only
 * administrators.
 *
 * The patterns of @policy, which must not be NULL, determine the subjects. Hidden ones, whose
 * erasure is already requested, are skipped, as in any read. A hash cannot be looked up, so all
 * others are examined. The work is bounded so that a large store does not occupy the thread for
 * long, and a page can thus be empty. The client continues until a response has no token.
 *
 * Deleted records count while they are stored, because their history must be erased too. An ID that
 * matches no subject is omitted without an error, because a later page may have it. */
int sr_subjects_resolve(struct sr_view *view, const struct sr_policy *policy,
                        const Strongroom__V1__ResolveRequest *request, struct sr_buf *body,
                        struct sr_err *err);

#endif
