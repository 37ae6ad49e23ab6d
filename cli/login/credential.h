/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives a command its tokens: that of the stored login or of a file, and that of the end user.
 */
#ifndef SR_CLI_LOGIN_CREDENTIAL_H
#define SR_CLI_LOGIN_CREDENTIAL_H

#include "cli/rpc/remote.h"

/* Leaves at most one of the user, the token file, and the login in @remote, whose settings are
 * complete. Refreshes that login if it is due, and reads the end user's token, which lasts until
 * exit. Main thread only. */
int credential_choose(struct sr_remote *remote, struct sr_err *err);
/* Returns the token of the stored login. Its argument is the name of the profile. */
strongroom_token_provider credential_provide;

#endif
