/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a certificate revocation list (CRL) is complete. Only such a list shows that a
 * certificate is not revoked, so the nodes and the verifier of reports accept no other.
 */
#ifndef SR_PROTO_CERTIFICATE_CRL_H
#define SR_PROTO_CERTIFICATE_CRL_H

#include <openssl/x509.h>

/* Returns a static text that states why @crl cannot be used as the complete list of its issuer (RFC
 * 5280, 5.2 and 5.3), or NULL if it can. Does not verify its signature. Any thread. */
const char *sr_crl_check_complete(X509_CRL *crl);

#endif
