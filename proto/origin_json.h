/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts the origin of an imported version to JSON, for `strongroom history` and the export of a
 * subject. Thread-safe.
 */
#ifndef SR_PROTO_ORIGIN_JSON_H
#define SR_PROTO_ORIGIN_JSON_H

#include "base/json/object.h"
#include "base/rfc3339.h"
#include "proto/rpc.pb-c.h"

/* Sets the field "origin" of @line, unless @origin is NULL. Empty texts are omitted. */
static inline void sr_json_set_origin(json_t *line, const Etcdserverpb__Origin *origin)
{
    if (origin == NULL) {
        return;
    }
    char time[SR_RFC3339_CHARS];
    const char *const fields[][2] = {{"time", sr_rfc3339_text(origin->time_ms, time)},
                                     {"author", origin->author},
                                     {"on_behalf_of", origin->on_behalf_of},
                                     {"purpose", origin->purpose}};
    json_t *object = json_object();
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        if (fields[i][1][0] != 0) {
            sr_json_set_text(object, fields[i][0], fields[i][1]);
        }
    }
    json_object_set_new(line, "origin", object);
}

#endif
