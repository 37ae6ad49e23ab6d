/* SPDX-License-Identifier: Apache-2.0
 *
 * Gets the credentials of an Azure target. The first of these that is configured is used:
 *
 *   a storage token, key, or signature   unless the source names another resource
 *   a service principal                  AZURE_CLIENT_SECRET
 *   workload identity                    AZURE_FEDERATED_TOKEN_FILE
 *   a managed identity                   the metadata service, and optionally AZURE_CLIENT_ID
 *
 * Inside storage/target/credentials only. Both functions need a zeroed @ret, may block, and have
 * the errors of sr_credentials_load.
 */
#ifndef SR_STORAGE_TARGET_CREDENTIALS_AZURE_H
#define SR_STORAGE_TARGET_CREDENTIALS_AZURE_H

#include "storage/target/credentials/credentials.h"

/* Uses @text (azure_parse.h), and modifies it. */
int sr_azure_credentials_from_text(char *text, const struct sr_credentials_source *source,
                                   struct sr_credentials *ret, struct sr_err *err);
int sr_azure_credentials_from_environment(const struct sr_credentials_source *source,
                                          struct sr_credentials *ret, struct sr_err *err);

#endif
