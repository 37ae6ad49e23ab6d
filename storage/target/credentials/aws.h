/* SPDX-License-Identifier: Apache-2.0
 *
 * Gets temporary credentials from the environment's AWS role, in the order of the AWS SDKs (AWS
 * SDKs and Tools Reference Guide, "Standardized credential providers"):
 *
 *   web identity (IRSA)             AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN
 *   container (ECS, Pod Identity)   AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or _FULL_URI
 *   instance role (IMDSv2)          unless AWS_EC2_METADATA_DISABLED is true
 *
 * Inside storage/target only.
 */
#ifndef SR_STORAGE_TARGET_CREDENTIALS_AWS_H
#define SR_STORAGE_TARGET_CREDENTIALS_AWS_H

#include "storage/target/credentials/credentials.h"

/* Queries the first provider that the environment configures. Blocks for at most 10 s per request,
 * and requires libcurl to be initialized. SR_NOT_FOUND: none is configured, and no instance
 * metadata service responds. SR_NETWORK, SR_AGAIN: it is unreachable, or failing. Also SR_REJECTED,
 * SR_INVALID, SR_CLOSED. Errors never contain a token or a response. */
int sr_credentials_from_role(const struct sr_credentials_source *source, struct sr_credentials *ret,
                             struct sr_err *err);

#endif
