/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles subject values in commands: those of puts, and those that compares expect. A subject is a
 * person whose records share a key prefix, which matches a pattern, and one encryption key, which
 * is in a row of the subject table. The values are encrypted before they are proposed, because
 * plaintext in the Raft log would outlast the destruction of that key (decision 0062).
 *
 *    a client loop encrypts them ──log──► apply admits the command ──► a put adds its subject's row
 *         ▲                                 │ a key or the patterns changed in the meantime
 *         └────── SUBJECT_KEY_CHANGED ──────┘
 *
 * A command names the epoch whose patterns its node knew. That alone determines which values are
 * encrypted, so client bytes are never mistaken for an encrypted value.
 */
#ifndef SR_STORAGE_STATE_SUBJECT_SUBJECT_COMMAND_H
#define SR_STORAGE_STATE_SUBJECT_SUBJECT_COMMAND_H

#include "proto/command.pb-c.h"
#include "storage/state/subject/erasure_state.h"

/* ---- A proposing thread ---- */

/* Caches the patterns and a cipher, and owns the encrypted values. Each thread needs its own. */
struct sr_subject_encryptor;

struct sr_subject_encryptor *sr_subject_encryptor_new(struct sr_store *store);
void sr_subject_encryptor_free(
    struct sr_subject_encryptor *encryptor); /* before its store; accepts NULL */
/* Encrypts the values of the otherwise complete @command. The command then points to memory of the
 * encryptor, so pack it before the next call. After an error, only some values may be encrypted, so
 * do not propose it.
 *
 * @configured has the patterns of the policy, which may not have taken effect yet.
 * SUBJECTS_UNKNOWN: a key matches one of the @count patterns in @configured, but none of the
 * cluster's, so its value would be stored without a subject key. TOO_MANY_REQUESTS: the encrypted
 * values exceed SR_UNPACK_BYTES_MAX. */
enum sr_api_error sr_subject_command_encrypt(struct sr_subject_encryptor *encryptor,
                                             Strongroom__Command *command, char *const *configured,
                                             size_t count);

/* ---- The apply thread ---- */

/* Whether the node that encrypted @command saw rows for the subjects of all its puts, and no key
 * epoch has started since, so that none of those keys can have been destroyed. Apply then skips
 * their lookups. */
bool sr_subjects_are_known(const struct sr_store *store, const Strongroom__Command *command);
/* Updates @patterns, checks that each value of @command is encrypted as currently required, and
 * decrypts those of compares in place, although @command is const, because two encryptions of one
 * value differ. Call it exactly once, since a second call would find plaintext, and before the
 * command changes anything, since a rejection cannot undo a put.
 *
 * Rejects with SUBJECT_KEY_CHANGED, with SUBJECT_HIDDEN or SUBJECT_ERASED for a put to such a
 * subject, with TOO_MANY_SUBJECTS, or with ERASURE_INVALID for a malformed value. A put to a hidden
 * subject would be acknowledged, but unreadable, and then destroyed. Any other error means that the
 * store has failed. */
int sr_subject_command_admit(struct sr_store *store, struct sr_subject_patterns *patterns,
                             const Strongroom__Command *command, struct sr_err *err);
/* Registers the put of an admitted @value. Returns whether it is encrypted, in which case its
 * subject now has a row. The caller stores that flag with the version, so that readers decrypt the
 * value. Admission cannot create the row, because a transaction executes only one of its
 * branches. */
bool sr_subject_register_put(struct sr_change *change, struct sr_bytes key, struct sr_bytes value);

#endif
