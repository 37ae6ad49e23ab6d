/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds subjects by their IDs, for Erasure.Resolve (proto/erasure.proto).
 *
 * The control row of an erasure is kept forever, so it has only a hash of the subject. To repeat
 * that erasure, `strongroom access merge` needs the subject itself, which only the keys of its
 * records have. A client that listed those would appear in the audit log of every person.
 */
#ifndef SR_STORAGE_STATE_ERASURE_RESOLVE_H
#define SR_STORAGE_STATE_ERASURE_RESOLVE_H

#include "proto/erasure.pb-c.h"
#include "storage/mvcc/view.h"
#include "storage/policy/policy.h"

bool sr_resolve_request_is_valid(const Strongroom__V1__ResolveRequest *request);
/* Reads one page for the valid @request in @view, with the work of one batch of a range, and
 * appends the packed ResolveResponse, without its header, to @body. An error means that the store
 * has failed. Any thread. */
int sr_subjects_resolve(struct sr_view *view, const struct sr_policy *policy,
                        const Strongroom__V1__ResolveRequest *request, struct sr_buf *body,
                        struct sr_err *err);

#endif
