/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets the code in node/report run in a node, on a thread that may block.
 */
#ifndef SR_NODE_API_REVIEW_SOURCE_H
#define SR_NODE_API_REVIEW_SOURCE_H

#include "node/api/core/query.h"
#include "node/report/source.h"

/* Returns a source for the cluster, which this node serves through @queries. All calls fail once
 * *@stop is set. Free it with report_source_close, after all that were opened from it. */
struct report_source *api_source_open(const struct sr_api_env *env, struct api_queries *queries,
                                      const atomic_bool *stop);

#endif
