/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines where the compliance report gets its facts: from read-only methods of the API.
 *
 * The command calls them as a client (cli/rpc/report_source.h), and a node calls them on itself and
 * on its peers (node/api/review/source.h). Calls block, and one thread uses a source.
 */
#ifndef SR_NODE_REPORT_SOURCE_H
#define SR_NODE_REPORT_SOURCE_H

#include "base/cleanup.h"
#include "base/err.h"
#include "proto/api_error.h"
#include "proto/erasure.pb-c.h"
#include "proto/methods.h"
#include "proto/policy.pb-c.h"
#include "storage/policy/policy.h"

/* The cluster, or one of its members. An implementation embeds it. */
struct report_source {
    const struct report_source_operations *operations;
};

struct report_source_operations {
    /* Returns the response, or NULL with @err and @ret_code set. A NULL @request is empty. The
     * response is valid until the source is closed, except that a page (of Audit/Read,
     * Policy/ListHolds, Erasure/ListDue, or Erasure/ListClosed) lasts only until the next has been
     * requested. The first and the last also invalidate all earlier responses. */
    const void *(*call)(struct report_source *source, enum sr_method_id method,
                        const ProtobufCMessage *request, enum sr_grpc_code *ret_code,
                        struct sr_err *err);
    /* Returns a new source for the member @id, which has @url_count > 0 client URLs. Close it
     * before @source. */
    struct report_source *(*open_member)(struct report_source *source, uint64_t id,
                                         char *const *urls, size_t url_count);
    /* Returns a new source for the node that has just responded. It may outlive a member's @source.
     */
    struct report_source *(*open_responder)(struct report_source *source);
    /* Returns the name or the address of that node, borrowed from @source. */
    const char *(*name)(const struct report_source *source);
    void (*close)(struct report_source *source);
    /* Optional: inform a person who is waiting. The results do not depend on these. */
    void (*show_progress)(const char *format, ...) __attribute__((format(printf, 1, 2)));
    void (*warn)(const char *format, ...) __attribute__((format(printf, 1, 2)));
};

/* Like the operation call, without the code. */
const void *report_source_call(struct report_source *source, enum sr_method_id method,
                               const ProtobufCMessage *request, struct sr_err *err);
/* Frees a source from open_member or open_responder. Accepts NULL. */
void report_source_close(struct report_source *source);
SR_DEFINE_AUTO_PTR(report_source_close, struct report_source *);

/* Returns the response of Policy/DescribeAccess, which has a state, or NULL with @err set. */
const Strongroom__V1__DescribeAccessResponse *report_fetch_access(struct report_source *source,
                                                                  struct sr_err *err);
/* Gets the policy's state, which belongs to @source, and its settings, which the caller closes. */
int report_fetch_policy(struct report_source *source, const Strongroom__V1__PolicyState **ret_state,
                        struct sr_policy *ret, struct sr_err *err);
/* Calls @visit for each hold, in the order of the subjects and cases. False, with @err, if a call
 * fails. */
bool report_each_hold(struct report_source *source,
                      void (*visit)(void *arg, const Strongroom__V1__LegalHold *hold), void *arg,
                      struct sr_err *err);
/* Likewise for each closed request for an erasure, which has its steps `request` and `end`.
 * Invalidates earlier responses. */
bool report_each_closed_request(struct report_source *source,
                                void (*visit)(void *arg, const Strongroom__ErasureRecord *record),
                                void *arg, struct sr_err *err);

#endif
