/* SPDX-License-Identifier: Apache-2.0
 *
 * The Backup service.
 */
#ifndef SR_NODE_API_BACKUP_BACKUP_H
#define SR_NODE_API_BACKUP_BACKUP_H

#include "node/api/core/core.h"
#include "node/backup/witnesses.h"

extern const struct api_service api_backup_service;

/* Lists the witnesses as this node knows them. */
void api_witnesses(const struct sr_api *api, struct sr_witnesses *ret);

#endif
