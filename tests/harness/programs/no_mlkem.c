/* SPDX-License-Identifier: Apache-2.0
 *
 * When preloaded, hides ML-KEM from the program, as if OpenSSL were older than 3.5.
 */
#include <openssl/evp.h>

EVP_KEM *EVP_KEM_fetch(OSSL_LIB_CTX *context, const char *algorithm, const char *properties)
{
    (void)context;
    (void)algorithm;
    (void)properties;
    return NULL;
}
