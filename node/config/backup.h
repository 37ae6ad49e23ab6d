/* SPDX-License-Identifier: Apache-2.0
 *
 * Combines the backup targets of the policy with this node's means of reaching them.
 */
#ifndef SR_NODE_CONFIG_BACKUP_H
#define SR_NODE_CONFIG_BACKUP_H

#include "storage/policy/backup.h"

/* Returns a copy of @backup whose targets have the local settings of the same name among the @count
 * of @access, or NULL if @backup is. It borrows from both; free it with sr_free. */
struct sr_config_backup *sr_config_backup_with_access(const struct sr_config_backup *backup,
                                                      const struct sr_config_target *access,
                                                      unsigned count);
/* Lets each target of @backup, which may be NULL, validate its settings. It contacts none.
 * SR_INVALID, with the location in @source. */
int sr_config_check_targets(const struct sr_config_source *source,
                            const struct sr_config_backup *backup, struct sr_err *err);

/* Opens the subject_keys_url of @from, like sr_target_open. If it has none, @ret is unchanged. */
int sr_config_open_subject_keys(const struct sr_config_target *from, struct sr_target **ret,
                                struct sr_err *err);

/* Checks that OpenSSL provides the algorithms that @backup needs; it may be NULL. The result
 * differs between nodes, so apply must not depend on it. Any thread. Errors: SR_CRYPTO. */
int sr_config_check_algorithms(const struct sr_config_backup *backup, struct sr_err *err);

#endif
