/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds a token by a hash of its end, which is part of its signature, and then compares all of it.
 * A cryptographic hash of each call's token would cost a large part of a get.
 */
#include "node/api/auth/token_cache.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/secret.h"
#include "proto/key_pattern.h"
#include "proto/shared.h"
#include "storage/encryption/aead.h"
#include "storage/oidc/claim_values.h"
#include "storage/state/auth/users_lists.h"
#include "storage/state/policy/issuer_keys.h"

/* About 2,500 tokens of the usual size. */
#define CACHE_BYTES_MAX ((size_t)4 * 1024 * 1024)
#define HASHED_BYTES    32

/* ---- The issuers ---- */

/* @stored is NULL if there are no keys. Returns whether they have changed. */
static bool load_keys(struct api_token_cache *cache, size_t position,
                      const Strongroom__V1__IssuerKeys *stored)
{
    struct sr_trusted_issuer *issuer = &cache->issuers.list[position];
    const char *text = stored != NULL ? stored->key_set : "";
    issuer->outage_since_ms = stored != NULL ? stored->outage_since_ms : 0;
    cache->is_failing[position] = stored != NULL && stored->error[0] != 0;
    if (strcmp(text, cache->key_sets[position] != NULL ? cache->key_sets[position] : "") == 0) {
        return false;
    }
    sr_free(cache->key_sets[position]);
    cache->key_sets[position] = text[0] != 0 ? sr_strdup(text) : NULL;
    sr_key_set_close(&issuer->keys);
    if (sr_key_set_parse(sr_bytes_of(text), &issuer->keys, &(struct sr_err){0}) != SR_OK) {
        sr_key_set_close(&issuer->keys);
    }
    return true;
}

void api_token_cache_follow(struct api_token_cache *cache, const struct sr_policy_cache *policy,
                            struct sr_store *store)
{
    bool has_changed = cache->policy_version != policy->version;
    if (cache->policy_epoch == policy->epoch && !has_changed) {
        return;
    }
    /* This state can be newer than @policy. That is safe, because keys name their source. */
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(store);
    bool is_restored = sr_policy_needs_init(store, state); /* its keys can be of any age */
    cache->policy_epoch = policy->epoch;
    cache->policy_version = policy->version;
    cache->issuers.count = policy->policy.auth.issuers_count;
    for (size_t i = 0; i < cache->issuers.count; i++) {
        const struct sr_issuer *issuer = &policy->policy.auth.issuers[i];
        cache->issuers.list[i].settings = issuer;
        has_changed |= load_keys(cache, i, is_restored ? NULL : sr_issuer_keys_find(state, issuer));
    }
    cache->generation += has_changed;
}

/* ---- The tokens ---- */

void api_token_unref(struct api_token *token)
{
    if (token != NULL && --token->references == 0) {
        sr_secret_wipe(token->text, token->size);
        sr_free(token->grant.roles);
        sr_grant_clear_claims(&token->grant);
        sr_free(token->reason);
        sr_free(token);
    }
}

static struct api_token *find_by_hash(const struct api_token_cache *cache, uint64_t hash)
{
    struct sr_hashmap_item *item = sr_hashmap_first(&cache->tokens, hash);
    return item != NULL ? sr_container(item, struct api_token, item) : NULL;
}

static void evict(struct api_token_cache *cache, struct api_token *token)
{
    sr_hashmap_remove(&cache->tokens, &token->item);
    sr_list_remove(&token->recency);
    cache->bytes -= sizeof(*token) + token->size + token->claim_bytes;
    api_token_unref(token);
}

static void shrink(struct api_token_cache *cache, size_t bytes)
{
    while (cache->bytes > bytes) {
        evict(cache, sr_container(cache->recency.next, struct api_token, recency));
    }
}

/* Each hash has one token. Forged ones with the same end would otherwise form a long chain. */
static void insert(struct api_token_cache *cache, struct api_token *token)
{
    struct api_token *other = find_by_hash(cache, token->item.hash);
    if (other != NULL) {
        evict(cache, other);
    }
    shrink(cache, CACHE_BYTES_MAX);
    token->references++;
    sr_hashmap_add(&cache->tokens, &token->item);
    sr_list_append(&cache->recency, &token->recency);
    cache->bytes += sizeof(*token) + token->size + token->claim_bytes;
}

struct api_token *api_token_get(struct api_token_cache *cache, const char *text,
                                enum sr_token_use use)
{
    size_t size = strlen(text);
    size_t hashed = size < HASHED_BYTES ? size : HASHED_BYTES;
    uint64_t hash = sr_siphash(cache->hash_key,
                               (struct sr_bytes){(const uint8_t *)text + size - hashed, hashed});
    struct api_token *token = find_by_hash(cache, hash);
    /* The comparison need not take constant time. Only a client that knows 190 bits of the
     * signature gets that far, and the hash has a secret key. */
    if (token != NULL && token->use == use && token->size == size &&
        memcmp(token->text, text, size) == 0) {
        sr_list_remove(&token->recency);
        sr_list_append(&cache->recency, &token->recency);
        token->references++;
        return token;
    }
    token = sr_zalloc(sizeof(*token) + size + 1);
    sr_list_init(&token->recency);
    strongroom__token_grant__init(&token->grant);
    token->item.hash = hash;
    token->references = 1;
    token->use = use;
    token->size = size;
    memcpy(token->text, text, size + 1);
    return token;
}

static void add_role(Strongroom__TokenGrant *grant, char *role)
{
    bool found = false;
    size_t at = sr_users_find_name(grant->roles, grant->n_roles, role, &found);
    if (!found) {
        grant->roles = sr_realloc(grant->roles, (grant->n_roles + 1) * sizeof(char *));
        memmove(grant->roles + at + 1, grant->roles + at, (grant->n_roles++ - at) * sizeof(char *));
        grant->roles[at] = role;
    }
}

static void grant_roles(struct api_token *token, const struct sr_issuer *issuer)
{
    for (unsigned i = 0; i < issuer->rules_count; i++) {
        if ((token->verified.rules >> i & 1) == 0) {
            continue;
        }
        token->is_administrator |= issuer->rules[i].administrator;
        for (unsigned k = 0; k < issuer->rules[i].roles_count; k++) {
            add_role(&token->grant, issuer->rules[i].roles[k]);
        }
    }
}

/* Copies the claims that the patterns of the token's roles use. Any beyond the limit match nothing,
 * which can only deny access. Returns their size in memory. */
static size_t copy_claims(Strongroom__TokenGrant *grant, const struct sr_access *access,
                          const json_t *claims)
{
    size_t bytes = 0;
    for (size_t i = 0; i < grant->n_roles; i++) {
        const Strongroom__Role *role = sr_access_role(access, grant->roles[i]);
        for (size_t k = 0; role != NULL && k < role->n_rules; k++) {
            const char *rest = role->rules[k]->pattern;
            struct sr_bytes name;
            while (grant->n_claims < SR_TOKEN_CLAIMS_MAX && sr_pattern_next_claim(&rest, &name)) {
                bytes += sr_grant_add_claim(grant, claims, name);
            }
        }
    }
    return bytes;
}

static void set_claim_bytes(struct api_token_cache *cache, struct api_token *token, size_t bytes)
{
    if (!sr_list_is_empty(&token->recency)) {
        cache->bytes = cache->bytes - token->claim_bytes + bytes;
    }
    token->claim_bytes = bytes;
}

/* After a change of the roles, the token is parsed again, but its signature is not verified. */
void api_token_verify(struct api_token_cache *cache, const struct sr_access *access,
                      struct api_token *token)
{
    uint64_t users_epoch = sr_access_auth_state(access)->epoch;
    if (token->generation == cache->generation && token->users_epoch == users_epoch) {
        return;
    }
    struct sr_err err = {0};
    json_t *claims = NULL;
    const struct sr_bytes text = {(const uint8_t *)token->text, token->size};
    bool is_new = token->generation == 0;
    token->generation = cache->generation;
    token->users_epoch = users_epoch;
    token->status = sr_identity_token_verify(&cache->issuers, text, token->use, &token->verified,
                                             &claims, &err);
    sr_free(token->reason);
    token->reason = token->status != SR_OK ? sr_strdup(err.text) : NULL;
    token->grant.policy_version = cache->policy_version;
    token->grant.n_roles = 0;
    token->is_administrator = false;
    if (token->status == SR_OK) {
        grant_roles(token, cache->issuers.list[token->verified.issuer].settings);
    }
    sr_grant_clear_claims(&token->grant);
    set_claim_bytes(cache, token, copy_claims(&token->grant, access, claims));
    json_decref(claims);
    /* One with an unknown key is cached too, so that its retries do not each wait for the key. */
    if (is_new && token->status != SR_INVALID) {
        insert(cache, token);
    }
}

void api_token_cache_open(struct api_token_cache *cache)
{
    cache->generation = 1;
    sr_list_init(&cache->recency);
    sr_random_bytes(cache->hash_key, sizeof(cache->hash_key));
}

void api_token_cache_close(struct api_token_cache *cache)
{
    shrink(cache, 0);
    sr_hashmap_close(&cache->tokens);
    for (size_t i = 0; i < SR_ISSUERS_MAX; i++) {
        sr_key_set_close(&cache->issuers.list[i].keys);
        sr_free(cache->key_sets[i]);
    }
}
