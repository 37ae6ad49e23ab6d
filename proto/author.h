/* SPDX-License-Identifier: Apache-2.0
 *
 * Names the author of a change (decision 0223).
 *
 * A call can have two identities: its certificate's, and the user that has logged in. Naming only
 * one would let a person act under another's name, and then confirm that action. An author is:
 *
 *    NAME                  a certificate that acts as itself, or as an administrator
 *    USER via CERTIFICATE  a login over a certificate with another name
 *    user:USER             a login without a certificate
 *    oidc:ISSUER:ACCOUNT   an identity token; " via CERTIFICATE" follows if there is one
 *
 * All functions are pure.
 */
#ifndef SR_PROTO_AUTHOR_H
#define SR_PROTO_AUTHOR_H

#include <stdbool.h>

#include "proto/limits.h"
#include "proto/users.pb-c.h"

#define SR_AUTHOR_VIA " via "
/* With the NUL. A longer author loses the end of its certificate's name. */
#define SR_AUTHOR_CHARS (SR_ACTOR_BYTES_MAX + 1)

/* Writes the author of a call with the certificate @actor, which is empty without one, to @out.
 * @caller is NULL for a node's own command. Returns @out. */
char *sr_author_of(const char *actor, const Strongroom__Caller *caller, char out[SR_AUTHOR_CHARS]);
/* Whether @name is the certificate or the user of @author. */
bool sr_author_includes(const char *author, const char *name);

#endif
