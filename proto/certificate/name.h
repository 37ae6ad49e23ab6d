/* SPDX-License-Identifier: Apache-2.0
 *
 * Maps a member's name to the names that its certificate may have (decision 0460). Each entry of
 * peer.certificate_names is a rule in one of two forms, whose certificate name is a DNS name or a
 * URI:
 *
 *   {name}.records.corp.example   for every member; {name} stands for the member's name
 *   n1=db17.corp.example          for the member n1 only
 *
 * All functions are pure.
 */
#ifndef SR_PROTO_CERTIFICATE_NAME_H
#define SR_PROTO_CERTIFICATE_NAME_H

#include <stdbool.h>
#include <stddef.h>

#define SR_CERTIFICATE_RULES_MAX  32
#define SR_CERTIFICATE_NAME_BYTES 256      /* with the NUL */
#define SR_CERTIFICATE_RULE_BARE  "{name}" /* applies if there are no rules */

/* Returns why @rule is invalid, as a static text, or NULL. The functions below need valid rules. */
const char *sr_certificate_rule_check(const char *rule);
/* Whether a rule or a certificate name is a URI, and not a DNS name. */
bool sr_certificate_name_is_uri(const char *text);
/* Gets the certificate name that @rule gives @member. False: it is a rule for another member. */
bool sr_certificate_rule_expand(const char *rule, const char *member,
                                char ret[SR_CERTIFICATE_NAME_BYTES]);
/* Whether @rule gives @name to @member or, if that is NULL, to any valid member name. DNS names
 * must be in lower case. A wildcard in @name is not expanded. */
bool sr_certificate_rule_matches(const char *rule, const char *member, const char *name);

#endif
