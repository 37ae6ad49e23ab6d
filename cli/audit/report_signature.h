/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs a rendered compliance report with its author's client certificate, and verifies one
 * (decision 0229). docs/compliance.md describes the format. These functions block on files.
 */
#ifndef SR_CLI_AUDIT_REPORT_SIGNATURE_H
#define SR_CLI_AUDIT_REPORT_SIGNATURE_H

#include <openssl/x509.h>

#include "storage/audit/checkpoint.h"

#define REPORT_AUTHOR_CHARS 512

/* Initialize with zeros, and close it even after an error. */
struct report_signer {
    X509 *certificate;
    STACK_OF(X509) * intermediates;
    EVP_PKEY *key;
    char author[REPORT_AUTHOR_CHARS]; /* the certificate's subject and serial, in printable ASCII */
};

/* Loads two PEM files. SR_KEY. */
int report_signer_open(struct report_signer *signer, const char *certificate_path,
                       const char *key_path, struct sr_err *err);
void report_signer_close(struct report_signer *signer);

/* Adds @checkpoint, which may be empty, and the signature to @report. That is text, HTML, or a JSON
 * object that ends with "}\n". SR_CRYPTO. */
int report_sign(const struct report_signer *signer, struct sr_bytes checkpoint,
                struct sr_buf *report, struct sr_err *err);

/* Initialize with zeros, and close it even after an error. */
struct report_origin {
    char author[REPORT_AUTHOR_CHARS];
    struct sr_audit_checkpoint checkpoint; /* its message is NULL if the report has none */
    /* The revocation lists are from after the author's certificate has expired. A CA may drop such
     * a certificate from its list (RFC 5280, section 3.3). */
    bool has_only_later_lists;
    bool is_rehearsal; /* the checkpoint or the header of the report has that mark */
};

/* Verifies that a client certificate of a CA in the file @ca_path has signed all of @report. Unless
 * @crl_path is NULL, that file must have a revocation list of the certificate's issuer, without the
 * certificate. The caller must check the signer of the checkpoint. SR_CORRUPT. SR_KEY: the CA
 * cannot be loaded. SR_REJECTED: the certificate or a CA above it is revoked, or the list is absent
 * or outdated. */
int report_verify(struct sr_bytes report, const char *ca_path, const char *crl_path,
                  struct report_origin *ret, struct sr_err *err);
void report_origin_close(struct report_origin *origin);

#endif
