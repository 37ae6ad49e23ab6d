/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the subject of a key in a set. The command does not know the subject patterns, but every
 * subject ends with a slash, so it tries each such prefix.
 */
#include "cli/kv/subject_set.h"

#include "base/base64.h"

static const char *name_of(const char *subject, size_t size, struct sr_buf *name)
{
    sr_buf_clear(name);
    sr_base64_encode((struct sr_bytes){(const uint8_t *)subject, size}, name);
    sr_buf_append_u8(name, 0);
    return (const char *)name->data;
}

void subject_set_add(json_t *set, struct strongroom_bytes subject)
{
    SR_AUTO(sr_buf_close) struct sr_buf name = {0};
    json_object_set_new(set, name_of(subject.data, subject.size, &name), json_true());
}

bool subject_set_covers(const json_t *set, struct strongroom_bytes key)
{
    SR_AUTO(sr_buf_close) struct sr_buf name = {0};
    for (size_t size = 1; json_object_size(set) > 0 && size <= key.size; size++) {
        if (key.data[size - 1] == '/' &&
            json_object_get(set, name_of(key.data, size, &name)) != NULL) {
            return true;
        }
    }
    return false;
}
