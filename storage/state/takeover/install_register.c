/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the register of erasures true when a takeover merges the rows of a diverged cluster.
 *
 * A subject has one open request, and the later row wins. But if this store has destroyed the
 * subject's key, a cluster that never saw that may have a later request for it, in any state. That
 * request can have no effect here. If it stayed, it would be certified as a second erasure, and its
 * cancellation would remove the request of the real one. So this store's own rows are written
 * again.
 */
#include <string.h>

#include "storage/state/control/stamp.h"
#include "storage/state/erasure/register.h"
#include "storage/state/takeover/install_internal.h"

/* Returns the row of @kind for the subject @id, or NULL if @index has none or a tombstone. */
static const struct sr_control_row *find_row(const struct sr_control_index *index,
                                             Strongroom__ControlValue__KindCase kind,
                                             const uint8_t id[SR_SUBJECT_ID_BYTES])
{
    uint8_t row_id[SR_CONTROL_ID_BYTES] = {(uint8_t)kind};
    memcpy(row_id + 1, id, SR_SUBJECT_ID_BYTES);
    const struct sr_control_row *row = sr_control_index_find(index, row_id);
    return row != NULL && row->value.size > 0 ? row : NULL;
}

bool sr_control_was_destroyed(const struct sr_control_install *install,
                              const uint8_t id[SR_SUBJECT_ID_BYTES])
{
    return sr_control_is_final_erasure(find_row(&install->own, SR_CONTROL_KIND(ERASURE), id)) &&
           !sr_subjects_info(install->store->subjects, id).has_key;
}

/* Undoes a newer change of the open request for the subject @id, whose key this store had
 * destroyed, unless it continues that erasure. */
static int keep_own_request(struct sr_control_install *install,
                            const uint8_t id[SR_SUBJECT_ID_BYTES], struct sr_err *err)
{
    struct sr_store *store = install->store;
    struct sr_view *view = sr_writer_view(store);
    const struct sr_control_row *own = find_row(&install->own, SR_CONTROL_KIND(OPEN_REQUEST), id);
    SR_AUTO(sr_erasure_request_close) struct sr_erasure_request merged = {0};
    SR_TRY(sr_register_load(view, id, &merged, err));
    if (own == NULL) {
        /* The subject keys of a restore can be those of a cluster that has erased the subject
         * again. */
        SR_SHARED const Strongroom__ErasureState *state =
            sr_system_record_current(store, SR_SYSTEM_ERASURE);
        if (merged.exists && find_row(&install->own, SR_CONTROL_KIND(CERTIFICATE), id) != NULL &&
            sr_register_state(view, state, &merged) != SR_REQUEST_STATE(DESTROYING)) {
            sr_control_stamp_subject(store, SR_CONTROL_KIND(OPEN_REQUEST), id, NULL);
        }
        return SR_OK;
    }
    bool is_continued = merged.exists
                            ? merged.record.erased_ms != 0
                            : find_row(&install->newer, SR_CONTROL_KIND(CERTIFICATE), id) != NULL;
    if (!is_continued) {
        Strongroom__ControlValue *value = NULL;
        sr_arena_reset(&install->arena);
        SR_TRY(sr_control_value_unpack(own, &install->arena, &value, err));
        sr_control_stamp_subject(store, SR_CONTROL_KIND(OPEN_REQUEST), id, value);
    }
    return SR_OK;
}

/* Keeps the own certificate that the newer @row has replaced, because it may have been handed out.
 */
static int keep_own_certificate(struct sr_control_install *install,
                                const struct sr_control_row *row, struct sr_err *err)
{
    const struct sr_control_row *own =
        find_row(&install->own, SR_CONTROL_KIND(CERTIFICATE), row->id + 1);
    if (own == NULL || sr_bytes_equal(own->value, row->value)) {
        return SR_OK;
    }
    Strongroom__ControlValue *value = NULL;
    sr_arena_reset(&install->arena);
    SR_TRY(sr_control_value_unpack(own, &install->arena, &value, err));
    sr_register_archive_certificate(install->store, row->id + 1, value->certificate);
    return sr_control_install_flush_if_full(install, err);
}

int sr_control_keep_own_erasures(struct sr_control_install *install, struct sr_err *err)
{
    for (size_t i = 0; i < install->newer.count; i++) {
        const struct sr_control_row *row = &install->newer.rows[i];
        const uint8_t *id = row->id + 1;
        SR_TRY(row->id[0] == SR_CONTROL_KIND(CERTIFICATE) ? keep_own_certificate(install, row, err)
                                                          : SR_OK);
        bool hides = row->id[0] == SR_CONTROL_KIND(HIDDEN) && row->value.size > 0;
        if ((!hides && row->id[0] != SR_CONTROL_KIND(OPEN_REQUEST)) ||
            !sr_control_was_destroyed(install, id)) {
            continue;
        }
        if (hides) { /* the row names the person, and was stored without being installed */
            sr_control_stamp_hidden(install->store, id, NULL, NULL);
        } else {
            SR_TRY(keep_own_request(install, id, err));
        }
        SR_TRY(sr_control_install_flush_if_full(install, err));
    }
    return SR_OK;
}
