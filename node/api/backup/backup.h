/* SPDX-License-Identifier: Apache-2.0
 *
 * The Backup service.
 */
#ifndef SR_NODE_API_BACKUP_BACKUP_H
#define SR_NODE_API_BACKUP_BACKUP_H

#include "node/api/core/core.h"

extern const struct api_service api_backup_service;

#endif
