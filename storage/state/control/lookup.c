/* SPDX-License-Identifier: Apache-2.0
 *
 * Looks up a control row, and unpacks its value.
 */
#include "storage/state/control/lookup.h"

#include <string.h>

#include "storage/mvcc/control/control_table.h"

_Static_assert(SR_CONTROL_ERASURE_KIND == SR_CONTROL_KIND(ERASURE), "the kind of an erasure");
_Static_assert(SR_CONTROL_OPEN_REQUEST_KIND == SR_CONTROL_KIND(OPEN_REQUEST) &&
                   SR_CONTROL_CERTIFICATE_KIND == SR_CONTROL_KIND(CERTIFICATE) &&
                   SR_CONTROL_DROPPED_REQUEST_KIND == SR_CONTROL_KIND(DROPPED_REQUEST) &&
                   SR_CONTROL_LAST_REGISTER_KIND == SR_CONTROL_KIND(RETIRED_ID),
               "the kinds of the register");

int sr_control_look_up(struct sr_view *view, Strongroom__ControlValue__KindCase kind,
                       const uint8_t name_id[SR_SUBJECT_ID_BYTES], Strongroom__ControlValue **ret,
                       struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    uint8_t id[SR_CONTROL_ID_BYTES] = {(uint8_t)kind};
    memcpy(id + 1, name_id, SR_SUBJECT_ID_BYTES);
    *ret = NULL;
    SR_TRY(sr_control_get(view, id, &packed, err));
    struct sr_reader reader = sr_reader_of(packed.data, packed.size);
    struct sr_control_row row;
    if (!sr_control_row_read(&reader, &row) || row.value.size == 0) {
        return SR_OK;
    }
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    Strongroom__ControlValue *value = NULL;
    /* A malformed row counts as absent. Only a forged backup can have one. All members have the
     * same row, so failing for it would stop the entire cluster. */
    if (sr_control_value_unpack(&row, &arena, &value, &(struct sr_err){0}) == SR_OK) {
        *ret = sr_shared_copy(&value->base);
    }
    return SR_OK;
}

int sr_control_has_erasure(struct sr_view *view, const uint8_t id[SR_SUBJECT_ID_BYTES], bool *ret,
                           struct sr_err *err)
{
    SR_SHARED Strongroom__ControlValue *value = NULL;
    SR_TRY(sr_control_look_up(view, SR_CONTROL_KIND(ERASURE), id, &value, err));
    *ret = value != NULL;
    return SR_OK;
}
