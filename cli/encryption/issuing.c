/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the rules of --certificate-name, and chooses the name for a member's certificate.
 */
#include "cli/encryption/issuing.h"

int name_rules_add(struct name_rules *rules, const char *rule, struct sr_err *err)
{
    const char *reason = rule == NULL ? "must be a string"
                         : rules->count == SR_CERTIFICATE_RULES_MAX
                             ? "too many rules"
                             : sr_certificate_rule_check(rule);
    if (reason != NULL) {
        return sr_err_set(err, SR_INVALID, "--certificate-name %.200s: %s",
                          rule == NULL ? "" : rule, reason);
    }
    rules->items[rules->count++] = rule;
    return SR_OK;
}

int name_rules_read(const struct command_context *ctx, struct name_rules *ret, struct sr_err *err)
{
    const char *rule = NULL;
    ret->count = 0;
    while ((rule = option_at(ctx, "--certificate-name", ret->count)) != NULL) {
        SR_TRY(name_rules_add(ret, rule, err));
    }
    return SR_OK;
}

int name_rules_apply(const struct name_rules *rules, const char *member,
                     char ret[SR_CERTIFICATE_NAME_BYTES], struct sr_err *err)
{
    for (size_t i = 0; i < rules->count; i++) {
        if (sr_certificate_rule_expand(rules->items[i], member, ret)) {
            return SR_OK;
        }
    }
    return rules->count == 0 && sr_certificate_rule_expand(SR_CERTIFICATE_RULE_BARE, member, ret)
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "no --certificate-name applies to the member %s",
                            member);
}
