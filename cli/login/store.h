/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the login of each profile as a JSON object, in a file that only its owner can read:
 *
 *    options    those of `strongroom login`, by their names; they outlast a logout
 *    cluster    the `endpoints` and `cacert` of the profile at the time of the login
 *    provider   the endpoints of the discovery document
 *    tokens     `identity`, `refresh`, and `refresh_at_ms` (since 1970); absent after a logout
 *
 * Any thread may call these functions once the settings are complete.
 */
#ifndef SR_CLI_LOGIN_STORE_H
#define SR_CLI_LOGIN_STORE_H

#include <jansson.h>

#include "base/err.h"

/* Waits for the exclusive right to change the login of @profile, which lasts until the caller
 * closes
 * @ret_fd, also after an error. SR_IO. */
int login_store_lock(const char *profile, int *ret_fd, struct sr_err *err);
/* Reads the login into @ret, which the caller releases. It is empty if there is none. The lock is
 * not needed. SR_INVALID, SR_IO, SR_LIMIT. */
int login_store_read(const char *profile, json_t **ret, struct sr_err *err);
/* Replaces the login atomically. The caller has the lock. SR_IO, SR_NO_SPACE. */
int login_store_write(const char *profile, const json_t *login, struct sr_err *err);
/* Takes the lock and deletes the login, if there is one. SR_IO. */
int login_store_delete(const char *profile, struct sr_err *err);

/* Returns the string @name in @section of @login, which owns it, or NULL. */
const char *login_text(const json_t *login, const char *section, const char *name);

#endif
