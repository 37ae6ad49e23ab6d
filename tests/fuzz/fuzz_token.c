/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes the verification of identity tokens, and the parser of key sets. The first byte of an
 * input selects what the rest is:
 *
 *   K      a key set
 *   S      a header, a newline, and claims, which get a valid signature so that they are read
 *   other  a token, which must be rejected, because no input can know a private key
 */
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>
#include <string.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "storage/oidc/token.h"

#define RSA_BYTES 256
#define HOUR_MS   UINT64_C(3600000)
/* The policy's strings are not const. */
#define TEXT(literal) ((char[]){literal})

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct sr_issuer_rule rules[] = {{.test = {TEXT("groups"), TEXT("care")}},
                                        {.test = {TEXT("scope"), TEXT("read")}},
                                        {.test = {TEXT("/a~1b/c"), TEXT("true")}}};
static char *algorithms[] = {TEXT("RS256"), TEXT("PS256"), TEXT("ES256")};

#define COMMON_SETTINGS                                                                            \
    .issuer = TEXT("idp"), .algorithms = algorithms, .algorithms_count = 3, .rules = rules,        \
    .rules_count = 3, .max_token_lifetime_ms = HOUR_MS, .outage_extension_ms = HOUR_MS

static const struct sr_issuer settings[] = {
    {COMMON_SETTINGS, .name = TEXT("plain"), .audience = TEXT("store"),
     .end_user_audiences = (char *[]){TEXT("app")}, .end_user_audiences_count = 1},
    {COMMON_SETTINGS, .name = TEXT("strict"), .audience = TEXT("strict"),
     .account_claim = TEXT("email"), .token_type = TEXT("at+jwt"),
     .required_claims = &rules[1].test, .required_claims_count = 1},
};

static EVP_PKEY *private_key;
static struct sr_trusted_issuers issuers;

/* Both issuers trust a new RSA key, and the EC key of RFC 7515, appendix A.3. */
static void set_up(void)
{
    BIGNUM *number = NULL;
    uint8_t modulus[RSA_BYTES];
    private_key = EVP_RSA_gen(8 * RSA_BYTES);
    sr_check(EVP_PKEY_get_bn_param(private_key, OSSL_PKEY_PARAM_RSA_N, &number) == 1);
    sr_check(BN_bn2binpad(number, modulus, RSA_BYTES) == RSA_BYTES);
    BN_free(number);

    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_buf_append_text(&text, "{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\","
                              "\"x\":\"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU\","
                              "\"y\":\"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0\"},"
                              "{\"kty\":\"RSA\",\"kid\":\"1\",\"e\":\"AQAB\",\"n\":\"");
    sr_base64url_encode((struct sr_bytes){modulus, RSA_BYTES}, &text);
    sr_buf_append_text(&text, "\"}]}");
    issuers.count = sizeof(settings) / sizeof(settings[0]);
    for (size_t i = 0; i < issuers.count; i++) {
        issuers.list[i].settings = &settings[i];
        sr_check(sr_key_set_parse(sr_buf_bytes(&text), &issuers.list[i].keys, NULL) == SR_OK);
        sr_check(issuers.list[i].keys.count == 2);
    }
    issuers.list[1].outage_since_ms = 1;
}

/* Names and errors become part of log lines. */
static void check_is_one_line(const char *text)
{
    sr_check(text[0] != 0 && strpbrk(text, "\r\n") == NULL);
}

static bool is_accepted(struct sr_bytes text, enum sr_token_use use)
{
    struct sr_identity_token token = {0};
    struct sr_err err = {0};
    int result = sr_identity_token_verify(&issuers, text, use, &token, NULL, &err);
    /* The second call skips a signature that the first has verified. */
    sr_check(sr_identity_token_verify(&issuers, text, use, &token, NULL, NULL) == result);
    if (result != SR_OK) {
        sr_check(result == SR_INVALID || result == SR_NOT_FOUND);
        check_is_one_line(err.text);
        return false;
    }
    check_is_one_line(token.identity);
    sr_check(token.rules != 0 || use == SR_TOKEN_OF_END_USER); /* only a caller needs a rule */
    /* No token outlasts the longest lifetime and the extension. */
    uint64_t end_ms = token.not_before_ms + 2 * HOUR_MS;
    sr_check(sr_identity_token_check_time(&issuers, &token, end_ms, &err) == SR_REJECTED);
    return true;
}

static int count_uses(struct sr_bytes text)
{
    return is_accepted(text, SR_TOKEN_OF_CALLER) + is_accepted(text, SR_TOKEN_OF_END_USER);
}

static void append_signature(struct sr_buf *token)
{
    uint8_t signature[RSA_BYTES];
    size_t size = sizeof(signature);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    sr_check(EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, private_key) == 1);
    sr_check(EVP_DigestSign(context, signature, &size, token->data, token->size) == 1);
    EVP_MD_CTX_free(context);
    sr_buf_append_u8(token, '.');
    sr_base64url_encode((struct sr_bytes){signature, size}, token);
}

static void fuzz_signed(struct sr_bytes input)
{
    const uint8_t *newline = memchr(input.data, '\n', input.size);
    if (newline == NULL) {
        return;
    }
    size_t header_size = (size_t)(newline - input.data);
    SR_AUTO(sr_buf_close) struct sr_buf token = {0};
    sr_base64url_encode((struct sr_bytes){input.data, header_size}, &token);
    sr_buf_append_u8(&token, '.');
    sr_base64url_encode((struct sr_bytes){newline + 1, input.size - header_size - 1}, &token);
    append_signature(&token);
    sr_check(count_uses(sr_buf_bytes(&token)) <= 1);
}

/* The other members must read the same keys from the text that the leader replicates. */
static void fuzz_key_set(struct sr_bytes input)
{
    SR_AUTO(sr_key_set_close) struct sr_key_set set = {0};
    if (sr_key_set_parse(input, &set, NULL) != SR_OK) {
        return;
    }
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    SR_AUTO(sr_key_set_close) struct sr_key_set copy = {0};
    sr_key_set_write(&set, &text);
    sr_check(sr_key_set_parse(sr_buf_bytes(&text), &copy, NULL) == SR_OK);
    sr_check(copy.count == set.count);
    for (size_t i = 0; i < set.count; i++) {
        sr_check(strcmp(copy.keys[i].thumbprint, set.keys[i].thumbprint) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (private_key == NULL) {
        set_up();
    }
    if (size == 0) {
        return 0;
    }
    const struct sr_bytes input = {data + 1, size - 1};
    if (data[0] == 'K') {
        fuzz_key_set(input);
    } else if (data[0] == 'S') {
        fuzz_signed(input);
    } else {
        sr_check(count_uses(input) == 0);
    }
    return 0;
}
