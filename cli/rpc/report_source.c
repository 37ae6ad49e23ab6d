/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements a source of the report with a remote. Each member gets a remote of its own.
 */
#include "cli/rpc/report_source.h"

#include "cli/util/progress.h"

static struct sr_remote *remote_of(const struct report_source *source)
{
    return ((const struct remote_source *)source)->remote;
}

static const void *call(struct report_source *source, enum sr_method_id method,
                        const ProtobufCMessage *request, enum sr_grpc_code *ret_code,
                        struct sr_err *err)
{
    /* The log and the register can be larger than the memory. */
    if (method == SR_METHOD_AUDIT_READ || method == SR_METHOD_ERASURE_LIST_CLOSED) {
        sr_arena_reset(&remote_of(source)->arena);
    }
    return sr_remote_call(remote_of(source), method, REMOTE_READ, request, ret_code, err);
}

static struct remote_source *open_at(const struct sr_remote *like, char *const *urls, size_t count)
{
    struct remote_source *source = sr_zalloc(sizeof(*source));
    *source = remote_source_of(sr_zalloc(sizeof(struct sr_remote)));
    sr_remote_open_like(source->remote, like);
    sr_remote_redirect(source->remote, urls, count);
    return source;
}

static struct report_source *open_member(struct report_source *source, uint64_t id,
                                         char *const *urls, size_t url_count)
{
    (void)id;
    struct remote_source *member = open_at(remote_of(source), urls, url_count);
    member->parent = remote_of(source);
    return &member->base;
}

static struct report_source *open_responder(struct report_source *source)
{
    return &open_at(remote_of(source), &remote_of(source)->client_url, 1)->base;
}

static const char *name_of(const struct report_source *source)
{
    const struct sr_remote *remote = remote_of(source);
    return remote->last_endpoint != NULL ? remote->last_endpoint : remote->endpoints[0];
}

static void close_source(struct report_source *base)
{
    struct remote_source *source = (struct remote_source *)base;
    if (source->parent != NULL && source->remote->hint != NULL) {
        source->parent->hint = source->remote->hint;
    }
    sr_remote_close(source->remote);
    sr_free(source->remote);
    sr_free(source);
}

struct remote_source remote_source_of(struct sr_remote *remote)
{
    static const struct report_source_operations operations = {.call = call,
                                                               .open_member = open_member,
                                                               .open_responder = open_responder,
                                                               .name = name_of,
                                                               .close = close_source,
                                                               .show_progress = progress_show,
                                                               .warn = output_warning};
    return (struct remote_source){.base = {&operations}, .remote = remote};
}
