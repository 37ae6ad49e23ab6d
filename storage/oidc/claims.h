/* SPDX-License-Identifier: Apache-2.0
 *
 * Looks up the claims that the policy names in the payload of a token. Any thread.
 */
#ifndef SR_STORAGE_OIDC_CLAIMS_H
#define SR_STORAGE_OIDC_CLAIMS_H

#include "storage/oidc/encoding.h"
#include "storage/policy/issuers.h"

/* Returns the claim @name, which @claims owns, or NULL. A name that begins with a slash is a JSON
 * Pointer (RFC 6901) through nested objects. It has at most SR_ISSUER_TEXT_BYTES_MAX. */
const json_t *sr_claim_find(const json_t *claims, const char *name);
/* Whether @claim, which may be NULL, is @value or an array that has it. The booleans count as
 * "true" and "false". */
bool sr_claim_has(const json_t *claim, const char *value);
/* Whether @claims pass @test. `scope` and `scp` are lists of words (RFC 8693, section 4.2). */
bool sr_claims_pass(const json_t *claims, const struct sr_claim_test *test);

#endif
