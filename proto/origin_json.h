/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts the origin of an imported version to JSON, for `strongroom history` and the
 * exports. Thread-safe.
 */
#ifndef SR_PROTO_ORIGIN_JSON_H
#define SR_PROTO_ORIGIN_JSON_H

#include "base/json/object.h"
#include "base/json/stream.h"
#include "base/rfc3339.h"
#include "proto/rpc.pb-c.h"

#define SR_ORIGIN_FIELDS 4

/* Its texts point to the origin and to `time`, so it must not be copied. An empty one is omitted.
 */
struct sr_origin_fields {
    char time[SR_RFC3339_CHARS];
    const char *names[SR_ORIGIN_FIELDS];
    const char *texts[SR_ORIGIN_FIELDS];
};

static inline void sr_origin_fields_of(const Etcdserverpb__Origin *origin,
                                       struct sr_origin_fields *ret)
{
    *ret = (struct sr_origin_fields){
        .names = {"time", "author", "on_behalf_of", "purpose"},
        .texts = {ret->time, origin->author, origin->on_behalf_of, origin->purpose}};
    ret->texts[0] = sr_rfc3339_text(origin->time_ms, ret->time);
}

/* Sets the field "origin" of @line, unless @origin is NULL. */
static inline void sr_json_set_origin(json_t *line, const Etcdserverpb__Origin *origin)
{
    if (origin == NULL) {
        return;
    }
    struct sr_origin_fields fields;
    sr_origin_fields_of(origin, &fields);
    json_t *object = json_object();
    for (size_t i = 0; i < SR_ORIGIN_FIELDS; i++) {
        if (fields.texts[i][0] != 0) {
            sr_json_set_text(object, fields.names[i], fields.texts[i]);
        }
    }
    json_object_set_new(line, "origin", object);
}

/* The same for a @line that is being streamed. */
static inline void sr_json_origin(struct sr_json *line, const Etcdserverpb__Origin *origin)
{
    if (origin == NULL) {
        return;
    }
    struct sr_origin_fields fields;
    sr_origin_fields_of(origin, &fields);
    sr_json_begin(line, "origin", '{');
    for (size_t i = 0; i < SR_ORIGIN_FIELDS; i++) {
        if (fields.texts[i][0] != 0) {
            sr_json_text(line, fields.names[i], fields.texts[i]);
        }
    }
    sr_json_end(line, '}');
}

#endif
