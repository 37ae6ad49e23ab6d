/* SPDX-License-Identifier: Apache-2.0
 *
 * The private key is decoded for each signature, and OpenSSL wipes it when it is freed.
 */
#include "storage/target/credentials/jwt.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

#include "base/base64.h"
#include "base/secret.h"

#define SIGNATURE_BYTES_MAX 1024 /* RSA with 8,192 bits */

SR_DEFINE_AUTO_PTR(EVP_PKEY_free, EVP_PKEY *);

/* The caller frees *@ret, also after an error. */
static int read_key(const char *pem, EVP_PKEY **ret, struct sr_err *err)
{
    BIO *input = BIO_new_mem_buf(pem, -1);
    /* Without the empty passphrase, OpenSSL would prompt for one on the terminal. */
    *ret = input != NULL ? PEM_read_bio_PrivateKey(input, NULL, NULL, sr_unconst("")) : NULL;
    BIO_free(input);
    ERR_clear_error();
    return *ret != NULL && EVP_PKEY_is_a(*ret, "RSA") &&
                   EVP_PKEY_get_size(*ret) <= SIGNATURE_BYTES_MAX
               ? SR_OK
               : sr_err_set(err, SR_INVALID,
                            "private_key is not an unencrypted RSA key in PEM format");
}

int sr_assertion_check_key(const char *pem, struct sr_err *err)
{
    SR_AUTO_PTR(EVP_PKEY_free) EVP_PKEY *key = NULL;
    return read_key(pem, &key, err);
}

/* Appends @bytes in the URL-safe alphabet of base64, without padding. */
static void append_part(struct sr_bytes bytes, struct sr_buf *out)
{
    size_t start = out->size;
    sr_buf_reserve_wiping(out, 2 * bytes.size + 8);
    sr_base64_encode(bytes, out);
    while (out->size > start && out->data[out->size - 1] == '=') {
        out->size--;
    }
    for (size_t i = start; i < out->size; i++) {
        if (out->data[i] == '+' || out->data[i] == '/') {
            out->data[i] = out->data[i] == '+' ? '-' : '_';
        }
    }
}

static void append_object(const json_t *object, struct sr_buf *out)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    size_t size = json_dumpb(object, NULL, 0, JSON_COMPACT);
    (void)json_dumpb(object, (char *)sr_buf_extend(&text, size), size, JSON_COMPACT);
    append_part(sr_buf_bytes(&text), out);
}

static int append_signature(EVP_PKEY *key, struct sr_buf *out, struct sr_err *err)
{
    uint8_t signature[SIGNATURE_BYTES_MAX];
    SR_AUTO_WIPE(signature);
    size_t size = sizeof(signature);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_signed = context != NULL &&
                     EVP_DigestSignInit_ex(context, NULL, "SHA256", NULL, NULL, key, NULL) == 1 &&
                     EVP_DigestSign(context, signature, &size, out->data, out->size) == 1;
    EVP_MD_CTX_free(context);
    if (!is_signed) {
        ERR_clear_error();
        return sr_err_set(err, SR_INVALID, "OpenSSL cannot sign with private_key");
    }
    sr_buf_append_u8(out, '.');
    append_part((struct sr_bytes){signature, size}, out);
    sr_buf_append_u8(out, 0);
    return SR_OK;
}

int sr_assertion_sign(const char *pem, const char *key_id, const json_t *claims, struct sr_buf *out,
                      struct sr_err *err)
{
    json_auto_t *header = json_pack("{s:s, s:s, s:s*}", "alg", "RS256", "typ", "JWT", "kid",
                                    *key_id != 0 ? key_id : NULL);
    append_object(header, out);
    sr_buf_append_u8(out, '.');
    append_object(claims, out);
    SR_AUTO_PTR(EVP_PKEY_free) EVP_PKEY *key = NULL;
    SR_TRY(read_key(pem, &key, err));
    return append_signature(key, out, err);
}
