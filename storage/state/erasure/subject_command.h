/* SPDX-License-Identifier: Apache-2.0
 *
 * The values of subjects in commands: those of puts, and those that compares expect.
 *
 *   a client loop seals them ──log──► apply admits the command ──► a put gives its subject a row
 *        ▲                                 │ a key or the patterns have changed on the way
 *        └────── SUBJECT_KEY_CHANGED ──────┘
 *
 * A command names the epoch whose patterns its node knew. That alone tells which values are sealed:
 * no bytes of a client are ever taken for a sealed value.
 */
#ifndef SR_STORAGE_STATE_ERASURE_SUBJECT_COMMAND_H
#define SR_STORAGE_STATE_ERASURE_SUBJECT_COMMAND_H

#include "proto/command.pb-c.h"
#include "storage/state/erasure/erasure_state.h"

/* ---- One thread that proposes ---- */

struct sr_subject_encryptor;

struct sr_subject_encryptor *sr_subject_encryptor_new(struct sr_store *store);
void sr_subject_encryptor_free(
    struct sr_subject_encryptor *encryptor); /* before its store; NULL is fine */
/* A value of @key will be sealed soon. False: it has no subject, as far as @encryptor knows. */
bool sr_subject_encryptor_prefetch(struct sr_subject_encryptor *encryptor, struct sr_bytes key);
/* Seal the values of @command, which is complete otherwise. They are valid until the next call.
 * SUBJECTS_UNKNOWN: a key matches one of the @count patterns in @configured, but none of the
 * cluster's. TOO_MANY_REQUESTS: memory is short. */
enum sr_api_error sr_subject_command_encrypt(struct sr_subject_encryptor *encryptor,
                                             Strongroom__Command *command, char *const *configured,
                                             size_t count);

/* ---- The apply thread ---- */

/* Whether the node that sealed @command has seen rows for all its subjects that still hold. */
bool sr_subjects_are_known(const struct sr_store *store, const Strongroom__Command *command);
/* Bring @patterns up to date, check that each value of @command is sealed as it must be now, and
 * open those of compares in place. SUBJECT_KEY_CHANGED, SUBJECT_HIDDEN, TOO_MANY_SUBJECTS. */
enum sr_api_error sr_subject_command_admit(struct sr_store *store,
                                           struct sr_subject_patterns *patterns,
                                           const Strongroom__Command *command);
/* An admitted @value is put. Returns whether it is sealed: then its subject has a row now. */
bool sr_subject_register_put(struct sr_change *change, struct sr_bytes key, struct sr_bytes value);

#endif
