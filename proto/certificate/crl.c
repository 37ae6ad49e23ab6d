/* SPDX-License-Identifier: Apache-2.0
 *
 * Examines the extensions that narrow the scope or the meaning of a certificate revocation list.
 */
#include "proto/certificate/crl.h"

#include <openssl/x509v3.h>
#include <stdbool.h>

/* Whether @extensions has a critical one that is not among @known, which ends with NID_undef. */
static bool has_unknown_critical(const STACK_OF(X509_EXTENSION) * extensions, const int *known)
{
    for (int i = 0; i < sk_X509_EXTENSION_num(extensions); i++) {
        X509_EXTENSION *extension = sk_X509_EXTENSION_value(extensions, i);
        const int *nid = known;
        while (*nid != NID_undef && *nid != OBJ_obj2nid(X509_EXTENSION_get_object(extension))) {
            nid++;
        }
        if (*nid == NID_undef && X509_EXTENSION_get_critical(extension)) {
            return true;
        }
    }
    return false;
}

/* step-ca limits its list to end-entity certificates, which are all that it issues. */
static bool has_full_scope(const X509_CRL *crl)
{
    int found = 0; /* -1: there is no such extension */
    ISSUING_DIST_POINT *point =
        X509_CRL_get_ext_d2i(crl, NID_issuing_distribution_point, &found, NULL);
    bool is_full = point == NULL ? found == -1
                                 : point->onlyCA <= 0 && point->onlyattr <= 0 &&
                                       point->indirectCRL <= 0 && point->onlysomereasons == NULL;
    ISSUING_DIST_POINT_free(point);
    return is_full;
}

const char *sr_crl_check_complete(X509_CRL *crl)
{
    static const int crl_nids[] = {NID_authority_key_identifier, NID_crl_number,
                                   NID_issuing_distribution_point, NID_undef};
    static const int entry_nids[] = {NID_crl_reason, NID_undef};
    if (X509_CRL_get_ext_by_NID(crl, NID_delta_crl, -1) >= 0) {
        return "it is a delta list: use the CA's complete list";
    }
    if (!has_full_scope(crl)) {
        return "its issuing distribution point makes it partial or indirect: use the CA's complete "
               "list";
    }
    bool is_unknown = has_unknown_critical(X509_CRL_get0_extensions(crl), crl_nids);
    STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(crl);
    for (int i = 0; !is_unknown && i < sk_X509_REVOKED_num(entries); i++) {
        is_unknown = has_unknown_critical(
            X509_REVOKED_get0_extensions(sk_X509_REVOKED_value(entries, i)), entry_nids);
    }
    return is_unknown ? "it has an unsupported critical extension" : NULL;
}
