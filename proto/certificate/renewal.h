/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines when the renewal of a certificate or a revocation list is overdue (decision 0462). Nodes,
 * the report, and `strongroom cert list` use these rules, and deploy/alerts.yaml repeats them.
 *
 * The limits lie below the points at which automatic renewal happens, or each renewal would cause a
 * warning. Vault Agent renews a certificate with 5 to 15 % of its lifetime left, and Vault rebuilds
 * a list with 17 % left. All times are in seconds, and all functions are pure.
 */
#ifndef SR_PROTO_CERTIFICATE_RENEWAL_H
#define SR_PROTO_CERTIFICATE_RENEWAL_H

#include <stdint.h>

/* Returns how long before its expiry a certificate is due: 4 % of its lifetime, up to 30 days. */
static inline int64_t sr_certificate_notice_s(int64_t lifetime_s)
{
    const int64_t max_s = INT64_C(30) * 86400;
    return lifetime_s / 25 < max_s ? lifetime_s / 25 : max_s;
}

/* The same for a revocation list: 10 % of its lifetime, up to 2 days. */
static inline int64_t sr_crl_notice_s(int64_t lifetime_s)
{
    const int64_t max_s = INT64_C(2) * 86400;
    return lifetime_s / 10 < max_s ? lifetime_s / 10 : max_s;
}

#endif
