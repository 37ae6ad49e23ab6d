/* SPDX-License-Identifier: Apache-2.0
 *
 * Remembers the identity tokens that one client loop has verified. A signature takes several times
 * as long as a get, and a client sends the same token for minutes. Only that loop may use these.
 */
#ifndef SR_NODE_API_AUTH_TOKEN_CACHE_H
#define SR_NODE_API_AUTH_TOKEN_CACHE_H

#include "base/hashmap.h"
#include "base/list.h"
#include "base/siphash.h"
#include "proto/users.pb-c.h"
#include "storage/oidc/token.h"
#include "storage/state/auth/users.h"
#include "storage/state/policy/policy_state.h"

/* Calls hold references, so an open stream never verifies its token again because of an eviction.
 */
struct api_token {
    struct sr_hashmap_item item;
    struct sr_list recency; /* empty unless it is cached */
    unsigned references;
    enum sr_token_use use;

    /* The result of api_token_verify, and the generation of the cache for which it holds. */
    uint64_t generation; /* 0: it has never been verified */
    int status;          /* of sr_identity_token_verify */
    char *reason;        /* unless that is SR_OK */
    struct sr_identity_token verified;
    Strongroom__TokenGrant grant; /* the names of its roles belong to the loop's policy */
    size_t claim_bytes;           /* the memory of its claims, which it owns */
    uint64_t users_epoch;         /* of the roles that have selected those */
    bool is_administrator;
    uint64_t key_missed_ms; /* monotonic: when its key was first found missing; or 0 */

    size_t size;
    char text[]; /* a secret */
};

struct api_token_cache {
    struct sr_trusted_issuers issuers;
    uint64_t generation; /* counts the changes of the settings and of the keys */
    uint64_t policy_epoch;
    uint64_t policy_version;
    char *key_sets[SR_ISSUERS_MAX];  /* the text of each issuer's keys; NULL: none were fetched */
    bool is_failing[SR_ISSUERS_MAX]; /* the last fetch has failed */

    struct sr_hashmap tokens;
    struct sr_list recency; /* the least recently used first */
    size_t bytes;
    uint8_t hash_key[SR_SIPHASH_KEY_BYTES];
};

/* Initializes the zeroed @cache. References may outlive it. */
void api_token_cache_open(struct api_token_cache *cache);
void api_token_cache_close(struct api_token_cache *cache);
/* Loads the issuers of @policy, and their keys from @store. The cache borrows from @policy, so call
 * this before any other use whenever that may have been refreshed. */
void api_token_cache_follow(struct api_token_cache *cache, const struct sr_policy_cache *policy,
                            struct sr_store *store);

/* Returns a new reference to the cached token @text, or to one that has not been verified. */
struct api_token *api_token_get(struct api_token_cache *cache, const char *text,
                                enum sr_token_use use);
void api_token_unref(struct api_token *token); /* accepts NULL */
/* Brings the result in @token up to date, and caches it unless it is invalid. The roles in @access
 * determine which of its claims are needed. */
void api_token_verify(struct api_token_cache *cache, const struct sr_access *access,
                      struct api_token *token);

#endif
