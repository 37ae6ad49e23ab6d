/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes the cluster's checks of an origin too, so that a file is rejected before its first write.
 */
#include "cli/kv/import_origin.h"

#include <string.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "cli/kv/import_fields.h"
#include "cli/kv/import_template.h"
#include "proto/attribution.h"

/* In both functions, @text is empty, or followed by a NUL. */
static int set_time(struct sr_bytes text, struct strongroom_origin *origin, struct sr_err *err)
{
    const char *time = (const char *)text.data;
    if (text.size == 0 || strlen(time) != text.size || !sr_rfc3339_parse(time, &origin->time_ms) ||
        origin->time_ms == 0) {
        return sr_err_set(err, SR_INVALID,
                          "needs a time after 1970 with a zone, such as 2019-03-01T10:00:00Z");
    }
    return origin->time_ms <= sr_clock_wall_ms()
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "the time is in the future");
}

static int set_text(struct sr_bytes text, const char *name, const char **ret, struct sr_err *err)
{
    if (!sr_attribution_is_valid(text)) {
        return sr_err_set(err, SR_INVALID, "%s: must be " SR_ATTRIBUTION_RULE, name);
    }
    if (text.size > 0) {
        *ret = (const char *)text.data;
    }
    return SR_OK;
}

static int read_text(const struct sr_json_value *line, const char *name, const char **ret,
                     struct sr_err *err)
{
    return set_text(import_field_text(line, name), name, ret, err);
}

int import_origin_of_line(const struct sr_json_value *line, struct strongroom_origin *ret,
                          struct sr_err *err)
{
    /* A version that was imported before keeps its origin. Its other fields describe that import.
     */
    const struct sr_json_value *earlier = import_field(line, "origin");
    if (earlier != NULL) {
        SR_TRY(import_fields_check(earlier, IMPORT_ORIGIN, err));
        line = earlier;
    }
    *ret = (struct strongroom_origin){0};
    SR_TRY(set_time(import_field_text(line, "time"), ret, err));
    SR_TRY(read_text(line, "author", &ret->author, err));
    SR_TRY(read_text(line, "on_behalf_of", &ret->on_behalf_of, err));
    return read_text(line, "purpose", &ret->purpose, err);
}

/* Leaves @ret unchanged if @path selects nothing. */
static int select_text(const struct sr_json_value *document, const struct sr_json_path *path,
                       struct sr_bytes *ret, struct sr_err *err)
{
    const struct sr_json_value *value = NULL;
    SR_TRY(import_path_select(path, document, &value, err));
    if (value != NULL && value->type != JSON_STRING) {
        return sr_err_set(err, SR_INVALID, "the value is not a string");
    }
    if (value != NULL) {
        *ret = (struct sr_bytes){(const uint8_t *)value->string, value->size};
    }
    return SR_OK;
}

int import_origin_of_document(const struct sr_json_value *document, const struct sr_json_path *time,
                              const struct sr_json_path *author, struct strongroom_origin *ret,
                              struct sr_err *err)
{
    struct sr_bytes time_text = {0};
    struct sr_bytes author_text = {0};
    *ret = (struct strongroom_origin){0};
    SR_TRY_PREFIX(select_text(document, time, &time_text, err), err, "--origin-time");
    SR_TRY_PREFIX(set_time(time_text, ret, err), err, "--origin-time");
    if (author != NULL) {
        SR_TRY_PREFIX(select_text(document, author, &author_text, err), err, "--origin-author");
    }
    return set_text(author_text, "--origin-author", &ret->author, err);
}
