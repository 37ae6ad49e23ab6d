/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads public keys with OpenSSL, and formats their bindings.
 */
#include "cli/encryption/public_key.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>

#include "base/hex.h"
#include "node/net/tls_identity.h"

int public_key_read(const char *path, EVP_PKEY **ret, struct sr_err *err)
{
    BIO *file = BIO_new_file(path, "r");
    if (file == NULL) {
        return sr_err_errno(err, SR_INVALID, errno, "%s", path);
    }
    X509 *certificate = PEM_read_bio_X509(file, NULL, NULL, NULL);
    /* Unlike PEM_read_bio_PUBKEY, this never decodes a private key. */
    X509_PUBKEY *bare = certificate == NULL && BIO_seek(file, 0) == 0
                            ? PEM_read_bio_X509_PUBKEY(file, NULL, NULL, NULL)
                            : NULL;
    X509_REQ *request = certificate == NULL && bare == NULL && BIO_seek(file, 0) == 0
                            ? PEM_read_bio_X509_REQ(file, NULL, NULL, NULL)
                            : NULL;
    *ret = certificate != NULL ? X509_get_pubkey(certificate)
           : request != NULL   ? X509_REQ_get_pubkey(request)
           : bare != NULL      ? X509_PUBKEY_get(bare)
                               : NULL;
    X509_REQ_free(request);
    X509_PUBKEY_free(bare);
    X509_free(certificate);
    BIO_free(file);
    ERR_clear_error();
    return *ret != NULL
               ? SR_OK
               : sr_err_set(err, SR_INVALID,
                            "%s: neither a public key nor a certificate or its request", path);
}

int public_key_binding(const char *name, const char *path, char ret[BINDING_CHARS],
                       struct sr_err *err)
{
    SR_AUTO_PTR(EVP_PKEY_free) EVP_PKEY *key = NULL;
    uint8_t fingerprint[SR_KEY_FINGERPRINT_BYTES];
    char digits[2 * SR_KEY_FINGERPRINT_BYTES + 1];
    SR_TRY(public_key_read(path, &key, err));
    if (!sr_tls_key_fingerprint(key, fingerprint)) {
        return sr_err_set(err, SR_INVALID, "%s: failed to encode the key", path);
    }
    (void)snprintf(ret, BINDING_CHARS, "%.*s" SR_BINDING_SEPARATOR "%s", SR_ACTOR_BYTES_MAX, name,
                   sr_hex(fingerprint, sizeof(fingerprint), digits));
    return SR_OK;
}
