/* SPDX-License-Identifier: Apache-2.0
 *
 * Records the number and the key holders of an erasure in the entry that destroys its key. The
 * holders report only numbers, and years later, the state knows neither which number the subject
 * had, nor which members and targets existed. storage/state/review/evidence.c reads these details:
 *
 *    erasure=NUMBER key_epoch=EPOCH member="ID NAME"... target="NAME"... former_holder="ID NAME"...
 */
#include "storage/state/audit/audit_erasure.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/level.h"
#include "proto/message.h"
#include "storage/erasure/subject_table.h"
#include "storage/state/core/context.h"
#include "storage/state/subject/erasure.h"

/* Longer names are truncated, so that all key holders fit in one entry. */
#define NAME_CHARS 160

static void add_holder(struct sr_audit_description *description, const char *kind, uint64_t id,
                       const char *name)
{
    char text[NAME_CHARS + 24];
    (void)snprintf(text, sizeof(text), "%016" PRIx64 " %.*s", id, NAME_CHARS, name);
    sr_audit_detail_text(description, kind, text);
}

static void add_holders(struct sr_audit_description *description,
                        const Strongroom__ErasureState *state)
{
    for (size_t i = 0; i < state->n_members; i++) {
        if (state->members[i]->name[0] != 0) { /* otherwise no node has claimed the slot */
            add_holder(description, "member", state->members[i]->id, state->members[i]->name);
        }
    }
    for (size_t i = 0; i < state->n_targets; i++) {
        sr_audit_detail_text(description, "target", state->targets[i]->name);
    }
    for (size_t i = 0; i < state->n_copies; i++) {
        const Strongroom__KeyCopy *copy = state->copies[i];
        if (sr_erasure_target(state, copy->target)->name[0] == 0) {
            add_holder(description, "former_holder", copy->id, copy->name);
        }
    }
}

void sr_audit_describe_evidence(struct sr_store *store, const Strongroom__Command *command,
                                struct sr_audit_description *description)
{
    /* Release 0.9.0 has the level before that of identity tokens, and must build the same chain. */
    if (sr_apply_feature_level(store) < SR_LEVEL_IDENTITY_TOKENS) {
        return;
    }
    const Strongroom__ErasureErase *request = sr_erasure_change_request(command->erasure);
    const struct sr_hidden_subject *hidden =
        sr_hidden_set_find(sr_subjects_hidden(store->subjects), sr_bytes_from(request->subject));
    if (hidden == NULL) {
        SR_SHARED const Strongroom__ErasureState *state =
            sr_system_record_current(store, SR_SYSTEM_ERASURE);
        sr_audit_detail(description, "erasure", "%" PRIu64, state->erasures);
        sr_audit_detail(description, "key_epoch", "%" PRIu32, state->key_epoch);
        add_holders(description, state);
    } else if (command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE &&
               hidden->time_ms != command->wall_ms) {
        /* It would pass for the request once the entry of that has expired. */
        sr_audit_detail(description, "repeated", "1");
    }
}
