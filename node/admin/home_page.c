/* SPDX-License-Identifier: Apache-2.0
 *
 * Embeds home.html. The Content-Security-Policy identifies its script and style by their hashes.
 */
#include "node/admin/home_page.h"

#include <openssl/evp.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/embedded.h"

#define HASH_TEXT_BYTES 45

extern const struct sr_embedded_file sr_home_files[]; /* only home.html */

void sr_home_page(struct sr_buf *page)
{
    sr_buf_append(page, sr_home_files[0].data, sr_home_files[0].size);
}

static void hash_between(const char *open, const char *close, char ret[HASH_TEXT_BYTES])
{
    const char *html = (const char *)sr_home_files[0].data;
    const char *begin = strstr(html, open);
    const char *end = strstr(html, close);
    sr_check(begin != NULL && end != NULL && begin < end);
    begin += strlen(open);
    unsigned char hash[SHA256_DIGEST_LENGTH];
    sr_check(SHA256((const unsigned char *)begin, (size_t)(end - begin), hash) != NULL);
    EVP_EncodeBlock((unsigned char *)ret, hash, sizeof(hash));
}

void sr_home_policy(char ret[SR_HOME_POLICY_BYTES])
{
    char script[HASH_TEXT_BYTES];
    char style[HASH_TEXT_BYTES];
    hash_between("<script>", "</script>", script);
    hash_between("<style>", "</style>", style);
    snprintf(ret, SR_HOME_POLICY_BYTES,
             "default-src 'none'; script-src 'sha256-%s'; style-src 'sha256-%s'; "
             "connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; "
             "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
             script, style);
}
