/* SPDX-License-Identifier: Apache-2.0
 *
 * What `strongroom takeover status` shares with `strongroom takeover finish`.
 */
#ifndef SR_CLI_CLUSTER_TAKEOVER_STATUS_H
#define SR_CLI_CLUSTER_TAKEOVER_STATUS_H

#include "cli/backup/backup.h"
#include "proto/subjects.pb-c.h"

/* Whether the members have yet to look for remainders at the target with the name @target. Until
 * they have, the catalog in @status lists none there, although it may have some. */
bool takeover_awaits_survey(const BackupStatus *status, const char *target);
/* Returns a static text that must follow any request to wipe the former key holder @copy. It starts
 * with a semicolon, or is empty. */
const char *takeover_wipe_warning(const Strongroom__KeyCopy *copy);

#endif
