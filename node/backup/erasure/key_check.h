/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks that a target has the subject keys that its backups need (decision 0374). Unlike a
 * restore, it accepts only current objects, each with its mirror, so that a loss is found while a
 * restore can still do without the object. Private to node/backup. The functions block.
 */
#ifndef SR_NODE_BACKUP_ERASURE_KEY_CHECK_H
#define SR_NODE_BACKUP_ERASURE_KEY_CHECK_H

#include "node/backup/erasure/page_cache.h"

/* The size of BackupChain.subject_keys, with the terminating 0. */
#define SR_KEYS_URL_BYTES (SR_TARGET_TITLE_MAX + SR_TARGET_NAME_MAX)

/* Writes BackupChain.subject_keys for the @head at @target. */
void sr_subject_keys_url(const struct sr_target *target, const char *head,
                         char out[SR_KEYS_URL_BYTES]);
/* Writes the name of the newest head at @to that a backup has needed, or "" if none is known. */
void sr_subject_keys_needed(const struct sr_key_target *to, char out[SR_TARGET_NAME_MAX]);

/* As sr_subject_keys_get, for the primary and, if @to has them, the mirror. SR_CORRUPT: only one of
 * them exists, or the server rejects the read of one. */
int sr_key_head_read(const struct sr_key_target *to, const struct sr_subject_keys_name *head,
                     const char *fingerprint, const struct sr_archive_keyring *keyring,
                     struct sr_key_pages *ret_pages, struct sr_err *err);

/* Checks that @to has that needed head or a later one of this cluster, with its pages, if there are
 * subject keys. Reads only the pages that @cache lacks. SR_AGAIN: it does not,
 * and @ret_is_lost, which may be NULL, is then true. Other errors are the target's. */
int sr_subject_keys_check(const struct sr_key_target *to, struct sr_page_cache *cache,
                          bool *ret_is_lost, struct sr_err *err);
/* Records in the catalog that the keys at @to were lost, if they are. Call it before they are
 * stored again: a silent repair would hide a cause that can strike again while the cluster is down.
 */
void sr_subject_keys_report_loss(const struct sr_key_target *to, struct sr_page_cache *cache);

#endif
