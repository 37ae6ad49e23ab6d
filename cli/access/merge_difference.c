/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the rows that a translation depends on, and appends its result to the list of changes.
 */
#include <string.h>

#include "cli/access/merge_internal.h"
#include "cli/access/row_text.h"

bool merge_has_value(const struct sr_control_row *row)
{
    return row != NULL && row->value.size > 0;
}

const struct sr_control_row *merge_find_named(const struct sr_control_index *index,
                                              Strongroom__ControlValue__KindCase kind,
                                              struct sr_bytes name)
{
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(kind, name, id);
    return sr_control_index_find(index, id);
}

const struct sr_control_row *merge_find_sibling(const struct sr_control_index *index,
                                                Strongroom__ControlValue__KindCase kind,
                                                const struct sr_control_row *row)
{
    uint8_t id[SR_CONTROL_ID_BYTES];
    memcpy(id, row->id, sizeof(id));
    id[0] = (uint8_t)kind;
    return sr_control_index_find(index, id);
}

const Strongroom__ControlValue *merge_value_of(const struct difference *difference,
                                               const struct sr_control_row *row)
{
    Strongroom__ControlValue *value = NULL;
    if (merge_has_value(row)) {
        (void)sr_control_value_unpack(row, difference->arena, &value, &(struct sr_err){0});
    }
    return value;
}

struct merge_change *merge_add_without_call(const struct difference *difference,
                                            enum merge_phase phase, const char *verb)
{
    struct merge_change *change =
        (void *)sr_buf_extend(&difference->changes->list, sizeof(*change));
    *change = (struct merge_change){.phase = phase, .row = difference->row};
    sr_buf_append_text(&change->text, verb);
    sr_buf_append_text(&change->text, " ");
    row_text_describe(difference->named, &change->text);
    return change;
}

struct sr_buf *merge_add_call(const struct difference *difference, enum merge_phase phase,
                              const char *verb, enum sr_method_id method,
                              const ProtobufCMessage *request)
{
    struct merge_change *change = merge_add_without_call(difference, phase, verb);
    change->method = method;
    change->request = sr_message_copy(request);
    return &change->text;
}

bool merge_is_newer(const struct merge_changes *changes, const struct sr_control_row *row)
{
    return sr_control_index_find(&changes->newer, row->id) != NULL;
}

void merge_terminate_texts(struct merge_changes *changes, size_t from_bytes)
{
    struct merge_change *list = (void *)changes->list.data;
    for (size_t i = from_bytes / sizeof(*list); i < changes->list.size / sizeof(*list); i++) {
        sr_buf_append_u8(&list[i].text, 0);
    }
}
