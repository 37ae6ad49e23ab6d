/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves a call whose response the code in node/report builds on a worker.
 */
#ifndef SR_NODE_API_REVIEW_BUILDER_H
#define SR_NODE_API_REVIEW_BUILDER_H

#include "node/api/core/worker.h"
#include "node/api/review/source.h"

/* Must be the first field of its owner's object, which is zeroed and later freed with sr_free. */
struct api_builder {
    struct api_worker worker;
    const struct sr_api_env *env;
    struct api_queries *queries;
    /* The thread sets one of these. */
    struct sr_buf response; /* packed, without a header */
    struct sr_err err;
};

/* Initializes the struct api_worker_kind of a builder. */
#define API_BUILDER_KIND(name_, run_)                                                              \
    {                                                                                              \
        .stream = {.poll = api_builder_poll, .free = api_worker_cancel}, .name = (name_),          \
        .run = (run_), .free = api_builder_free                                                    \
    }

/* Takes ownership of @builder, and starts it, on the loop. False: @call has failed. */
bool api_builder_start(struct sr_api *api, struct api_builder *builder, struct sr_call *call,
                       const struct api_worker_kind *kind);
/* For the thread: returns a new source, whose calls fail once the client's call finishes. */
struct report_source *api_builder_source(struct api_builder *builder);

/* Only for API_BUILDER_KIND. */
void api_builder_poll(struct sr_api *api, struct api_stream *stream);
void api_builder_free(struct api_worker *worker);

#endif
