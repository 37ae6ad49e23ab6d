/* SPDX-License-Identifier: Apache-2.0
 *
 * When preloaded, makes OpenSSL reject raw X25519 keys, as it does with the FIPS provider.
 */
#include <openssl/evp.h>

EVP_PKEY *EVP_PKEY_new_raw_private_key(int type, ENGINE *e, const unsigned char *priv, size_t len)
{
    (void)e;
    return type == EVP_PKEY_X25519
               ? NULL
               : EVP_PKEY_new_raw_private_key_ex(NULL, OBJ_nid2sn(type), NULL, priv, len);
}
