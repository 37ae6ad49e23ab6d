/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the PROXY header (proxy_header.h) that may precede the TLS handshake of an accepted stream.
 * The handshake's timeouts include it.
 *
 * The header is not authenticated. It is therefore believed only from a trusted load balancer, from
 * which it is also required. If it were optional there, and the load balancer sent none, a client
 * could send its own, and choose its address in the audit log.
 */
#include "base/alloc.h"
#include "base/check.h"
#include "node/net/proxy/proxy_header.h"
#include "node/net/stream_internal.h"

void sr_stream_set_proxy_rule(struct sr_stream *stream, enum sr_proxy_rule rule)
{
    sr_check(stream->is_server && !stream->has_sent_data);
    stream->proxy_rule = rule;
}

/* False: the stream is closed. */
static bool start_header(struct sr_stream *stream, struct sr_bytes input)
{
    if (stream->proxy_rule != SR_PROXY_REQUIRED && !sr_proxy_header_begins(input)) {
        stream->proxy_rule = SR_PROXY_UNEXPECTED;
        return true;
    }
    if (stream->proxy_rule == SR_PROXY_REJECTED) {
        stream_abort(stream, SR_REJECTED,
                     "sent a PROXY header, but client.trusted_proxies lacks its address");
        return false;
    }
    stream->proxy_header = sr_zalloc(sizeof(*stream->proxy_header));
    return true;
}

static void finish_header(struct sr_stream *stream)
{
    SR_AUTO_PTR(sr_free) struct sr_proxy_header *header = SR_TAKE(stream->proxy_header);
    const struct sockaddr *source = (const struct sockaddr *)&header->source;
    bool names_client = stream->proxy_rule == SR_PROXY_REQUIRED && source->sa_family != AF_UNSPEC;
    stream->proxy_rule = SR_PROXY_UNEXPECTED;
    if (names_client) {
        sr_address_format(source, stream->peer_address);
        stream->events.on_proxied(stream->arg, source);
    }
}

bool stream_read_proxy_header(struct sr_stream *stream, struct sr_bytes *input)
{
    if (stream->proxy_rule != SR_PROXY_UNEXPECTED && stream->proxy_header == NULL &&
        !start_header(stream, *input)) {
        return false;
    }
    if (stream->proxy_header == NULL) {
        return true;
    }
    enum sr_proxy_result result = sr_proxy_header_read(stream->proxy_header, input);
    if (result == SR_PROXY_INVALID) {
        stream_abort(stream, SR_REJECTED, "%s",
                     stream->proxy_rule == SR_PROXY_REQUIRED
                         ? "sent no valid PROXY header, which client.trusted_proxies requires of it"
                         : "sent an invalid PROXY header");
    } else if (result == SR_PROXY_COMPLETE) {
        finish_header(stream);
    }
    return result == SR_PROXY_COMPLETE && input->size > 0;
}
