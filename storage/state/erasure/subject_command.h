/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles subject values in commands: those of puts, and those that compares expect.
 *
 *    a client loop encrypts them ──log──► apply admits the command ──► a put adds its subject's row
 *         ▲                                 │ a key or the patterns changed in the meantime
 *         └────── SUBJECT_KEY_CHANGED ──────┘
 *
 * A command names the epoch whose patterns its node knew. That alone determines which values are
 * encrypted, so client bytes are never mistaken for an encrypted value.
 */
#ifndef SR_STORAGE_STATE_ERASURE_SUBJECT_COMMAND_H
#define SR_STORAGE_STATE_ERASURE_SUBJECT_COMMAND_H

#include "proto/command.pb-c.h"
#include "storage/state/erasure/erasure_state.h"

/* ---- A proposing thread ---- */

struct sr_subject_encryptor;

struct sr_subject_encryptor *sr_subject_encryptor_new(struct sr_store *store);
void sr_subject_encryptor_free(
    struct sr_subject_encryptor *encryptor); /* before its store; accepts NULL */
/* Encrypts the values of the otherwise complete @command. They are valid until the next call.
 * SUBJECTS_UNKNOWN: a key matches one of the @count patterns in @configured, but none of the
 * cluster's. TOO_MANY_REQUESTS: out of memory. */
enum sr_api_error sr_subject_command_encrypt(struct sr_subject_encryptor *encryptor,
                                             Strongroom__Command *command, char *const *configured,
                                             size_t count);

/* ---- The apply thread ---- */

/* Whether the node that encrypted @command saw rows for all its subjects, and they are still
 * valid. */
bool sr_subjects_are_known(const struct sr_store *store, const Strongroom__Command *command);
/* Updates @patterns, checks that each value of @command is encrypted as currently required, and
 * decrypts those of compares in place. SUBJECT_KEY_CHANGED, SUBJECT_HIDDEN, TOO_MANY_SUBJECTS. */
enum sr_api_error sr_subject_command_admit(struct sr_store *store,
                                           struct sr_subject_patterns *patterns,
                                           const Strongroom__Command *command);
/* Registers the put of an admitted @value. Returns whether it is encrypted, in which case its
 * subject now has a row. */
bool sr_subject_register_put(struct sr_change *change, struct sr_bytes key, struct sr_bytes value);

#endif
