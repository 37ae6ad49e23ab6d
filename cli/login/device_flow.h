/* SPDX-License-Identifier: Apache-2.0
 *
 * Logs a person in through a browser, which may be on another machine (RFC 8628).
 */
#ifndef SR_CLI_LOGIN_DEVICE_FLOW_H
#define SR_CLI_LOGIN_DEVICE_FLOW_H

#include "cli/login/store.h"

/* Prints a URL and a code on standard error, and waits until the person has used them. Adds
 * `provider` and `tokens` to @login, whose options must have an issuer and a client ID.
 * SR_NETWORK, SR_REJECTED, SR_INVALID, SR_TIMEOUT, SR_CRYPTO. */
int device_flow_run(json_t *login, struct sr_err *err);

#endif
