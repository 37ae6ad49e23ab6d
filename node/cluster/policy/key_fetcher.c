/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches an issuer's keys in each new term, after a change of their source, at its
 * refresh_interval, and when a member has seen a token with an unknown key.
 *
 * A failed fetch keeps the last keys, and begins an outage, during which tokens outlast their
 * expiry (decision 0346). The outage ends only when fetches have succeeded for a while, so that
 * clients have time to get new tokens.
 */
#include "node/cluster/policy/key_fetcher.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/worker.h"
#include "node/cluster/policy/task.h"
#include "proto/command.h"
#include "proto/shared.h"
#include "storage/oidc/key_set.h"
#include "storage/oidc/provider.h"
#include "storage/state/policy/issuer_keys.h"
#include "storage/state/policy/policy_state.h"

#define POLL_MS  100
#define RETRY_MS 5000
/* Forged tokens must not make the cluster flood the provider. So requests cause at most a burst of
 * fetches, and then one in each interval. */
#define REQUEST_BURST       5
#define REQUEST_INTERVAL_MS UINT64_C(3000)
/* The pause after such a fetch has failed. */
#define REQUEST_PAUSE_MS 30000
/* An outage ends after this many refresh intervals without a failure. */
#define RECOVERY_INTERVALS 4

struct sr_key_fetcher {
    struct sr_worker worker;
    struct sr_store *store;
    struct sr_consensus *consensus;
    struct sr_proposer *proposer;
    _Atomic(const struct sr_config *) config;
    size_t position;

    /* Only the fetcher's thread uses the rest. The times are monotonic. */
    struct sr_policy_cache policy;
    uint64_t term; /* of the last fetch, like the next two */
    uint64_t policy_version;
    uint64_t requests;
    bool is_requested; /* only a request has caused the last fetch */
    uint64_t due_ms;
    uint64_t request_debt_ms;     /* when the entire burst is available again */
    uint64_t succeeding_since_ms; /* 0: the last fetch has failed */
};

/* ---- Fetching ---- */

struct request {
    struct sr_provider_request http;
    struct sr_buf token;
};

static void request_close(struct request *request)
{
    sr_buf_wipe(&request->token);
}

/* Only the node's own file decides where its token goes. Neither the policy nor a discovery
 * document can direct it to another host. */
static int request_open(struct sr_key_fetcher *fetcher, const struct sr_issuer *issuer,
                        const char *url, struct request *ret, struct sr_err *err)
{
    const struct sr_config *config = fetcher->config;
    const struct sr_config_provider *access = &(struct sr_config_provider){0};
    for (unsigned i = config->identity_providers_count; i-- > 0;) {
        const struct sr_config_provider *entry = &config->identity_providers[i];
        access = strncmp(url, entry->url, strlen(entry->url)) == 0 ? entry : access;
    }
    ret->http = (struct sr_provider_request){.url = url,
                                             .ca = issuer->ca,
                                             .ca_file = access->ca_file,
                                             .proxy = access->proxy != NULL ? access->proxy : "",
                                             .canceled = &fetcher->worker.is_stopping};
    if (access->token_file != NULL) {
        SR_TRY(sr_file_read(access->token_file, SR_IDENTITY_TOKEN_BYTES_MAX, &ret->token, err));
        sr_buf_reserve_wiping(&ret->token, 1);
        sr_buf_append_u8(&ret->token, 0);
        char *token = (char *)ret->token.data;
        token[strcspn(token, "\r\n")] = 0;
        ret->http.bearer_token = token;
    }
    return SR_OK;
}

/* Discovery is repeated for each fetch, because providers move their keys. */
static int download(struct sr_key_fetcher *fetcher, const struct sr_issuer *issuer,
                    struct sr_buf *out, struct sr_err *err)
{
    json_auto_t *document = NULL;
    if (issuer->keys_url == NULL) {
        SR_AUTO_PTR(sr_free) char *standard_url = sr_provider_discovery_url(issuer->issuer);
        SR_AUTO(request_close) struct request discovery = {0};
        SR_TRY(request_open(fetcher, issuer,
                            issuer->discovery_url != NULL ? issuer->discovery_url : standard_url,
                            &discovery, err));
        SR_TRY(sr_provider_discover(&discovery.http, issuer->issuer, &document, err));
    }
    const char *url = document != NULL ? sr_oidc_text(document, "jwks_uri") : issuer->keys_url;
    if (url == NULL || sr_issuer_check_url(url) != NULL) {
        return sr_err_set(err, SR_INVALID,
                          "the discovery document has no https:// URL in jwks_uri");
    }
    SR_AUTO(request_close) struct request request = {0};
    SR_TRY(request_open(fetcher, issuer, url, &request, err));
    return sr_provider_send(&request.http, NULL, out, err);
}

struct fetched {
    struct sr_key_set set;
    struct sr_buf text; /* with a NUL */
    char *thumbprints[SR_KEY_SET_KEYS_MAX];
};

static void fetched_close(struct fetched *fetched)
{
    sr_key_set_close(&fetched->set);
    sr_buf_close(&fetched->text);
}

/* A set without usable keys is a success, because the provider may have withdrawn its only one. */
static int fetch(struct sr_key_fetcher *fetcher, const struct sr_issuer *issuer,
                 struct fetched *ret, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf published = {0};
    if (issuer->keys != NULL) {
        sr_buf_append_text(&published, issuer->keys);
    } else {
        SR_TRY(download(fetcher, issuer, &published, err));
    }
    SR_TRY_PREFIX(sr_key_set_parse(sr_buf_bytes(&published), &ret->set, err), err, "key set");
    sr_key_set_write(&ret->set, &ret->text);
    sr_buf_append_u8(&ret->text, 0);
    for (size_t i = 0; i < ret->set.count; i++) {
        ret->thumbprints[i] = ret->set.keys[i].thumbprint;
    }
    return SR_OK;
}

/* ---- Proposing ---- */

/* Returns the term in which this node leads, or 0. */
static uint64_t leading_term(const struct sr_key_fetcher *fetcher)
{
    struct sr_consensus_info info;
    sr_consensus_info(fetcher->consensus, &info);
    return info.is_leader ? info.term : 0;
}

/* False: the state does not have @next. */
static bool propose_change(struct sr_key_fetcher *fetcher, const Strongroom__V1__IssuerKeys *old,
                           Strongroom__V1__IssuerKeys *next)
{
    if (strcmp(old->key_set, next->key_set) == 0 && strcmp(old->error, next->error) == 0 &&
        old->outage_since_ms == next->outage_since_ms) {
        return true;
    }
    /* A canceled fetch is no outage, and a later leader may have newer keys already. */
    if (fetcher->worker.is_stopping || leading_term(fetcher) != fetcher->term) {
        return false;
    }
    if (next->error[0] != 0) {
        sr_log(SR_LOG_WARN, "auth", "cannot fetch the keys of an issuer; will retry",
               "issuer=%s reason=\"%s\"", next->name, next->error);
    } else {
        sr_log(SR_LOG_INFO, "auth", "fetched the keys of an issuer", "issuer=%s keys=%zu",
               next->name, next->n_key_ids);
    }
    const struct sr_config *config = fetcher->config;
    return sr_policy_propose(fetcher->proposer, config->name,
                             SR_POLICY_CHANGE(SET_ISSUER_KEYS, set_issuer_keys, next)) ==
           SR_API_NONE;
}

/* False: try again soon. */
static bool refresh(struct sr_key_fetcher *fetcher, const struct sr_issuer *issuer)
{
    static const Strongroom__V1__IssuerKeys none = STRONGROOM__V1__ISSUER_KEYS__INIT;
    uint64_t started_ms = sr_clock_wall_ms();
    struct sr_err err = {0};
    SR_AUTO(fetched_close) struct fetched fetched = {0};
    bool has_succeeded = fetch(fetcher, issuer, &fetched, &err) == SR_OK;

    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(fetcher->store);
    const Strongroom__V1__IssuerKeys *old = sr_issuer_keys_find(state, issuer);
    old = old != NULL ? old : &none;
    Strongroom__V1__IssuerKeys next = *old;
    next.name = issuer->name;
    next.source = sr_issuer_key_source(issuer);
    next.error = err.text;
    if (has_succeeded) {
        uint64_t now_ms = sr_clock_monotonic_ms();
        fetcher->succeeding_since_ms =
            fetcher->succeeding_since_ms != 0 ? fetcher->succeeding_since_ms : now_ms;
        if (fetched.set.omission != NULL) {
            (void)sr_err_set(&err, SR_INVALID, "key set: %s", fetched.set.omission);
        }
        next.key_set = (char *)fetched.text.data;
        next.key_ids = fetched.thumbprints;
        next.n_key_ids = fetched.set.count;
        /* Without earlier keys, no client was signed in who would need the time. */
        if (old->n_key_ids == 0 || now_ms - fetcher->succeeding_since_ms >=
                                       RECOVERY_INTERVALS * issuer->refresh_interval_ms) {
            next.outage_since_ms = 0;
        }
    } else {
        fetcher->succeeding_since_ms = 0;
        /* Any client can cause requests, and must not extend its token by exceeding the provider's
         * rate limit with them. The next scheduled fetch decides, after a pause. */
        if (old->outage_since_ms == 0 && !fetcher->is_requested) {
            next.outage_since_ms = started_ms;
        }
    }
    return propose_change(fetcher, old, &next) && has_succeeded;
}

/* ---- Scheduling ---- */

/* Whether a fetch is due in @term. If so, this records that it starts. */
static bool begin_fetch(struct sr_key_fetcher *fetcher, uint64_t term)
{
    uint64_t now_ms = sr_clock_monotonic_ms();
    uint64_t requests = sr_store_key_requests(fetcher->store, fetcher->position);
    uint64_t debt_ms = fetcher->request_debt_ms > now_ms ? fetcher->request_debt_ms : now_ms;
    bool is_new = term != fetcher->term || fetcher->policy.version != fetcher->policy_version;
    fetcher->is_requested = !is_new && now_ms < fetcher->due_ms;
    if (is_new) {
        fetcher->succeeding_since_ms = 0; /* the position can be another issuer's now */
    } else if (fetcher->is_requested) {
        if (requests == fetcher->requests || fetcher->succeeding_since_ms == 0 ||
            debt_ms >= now_ms + REQUEST_BURST * REQUEST_INTERVAL_MS) {
            return false;
        }
        fetcher->request_debt_ms = debt_ms + REQUEST_INTERVAL_MS;
    }
    fetcher->term = term;
    fetcher->policy_version = fetcher->policy.version;
    fetcher->requests = requests;
    return true;
}

static bool has_own_policy(struct sr_store *store)
{
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(store);
    return !sr_policy_needs_init(store, state);
}

static void poll_issuer(struct sr_key_fetcher *fetcher)
{
    uint64_t term = leading_term(fetcher);
    if (term == 0 || !has_own_policy(fetcher->store)) {
        return;
    }
    sr_policy_cache_refresh(&fetcher->policy, fetcher->store);
    const struct sr_login_rules *auth = &fetcher->policy.policy.auth;
    if (fetcher->position < auth->issuers_count && begin_fetch(fetcher, term)) {
        const struct sr_issuer *issuer = &auth->issuers[fetcher->position];
        uint64_t wait_ms = issuer->refresh_interval_ms;
        uint64_t retry_ms = fetcher->is_requested ? REQUEST_PAUSE_MS : RETRY_MS;
        if (!refresh(fetcher, issuer) && wait_ms > retry_ms) {
            wait_ms = retry_ms;
        }
        fetcher->due_ms = sr_clock_monotonic_ms() + wait_ms;
    }
}

static void *run(void *arg)
{
    struct sr_key_fetcher *fetcher = arg;
    do {
        poll_issuer(fetcher);
    } while (sr_worker_sleep(&fetcher->worker, POLL_MS));
    return NULL;
}

void sr_key_fetchers_tick(struct sr_key_fetchers *fetchers,
                          const struct sr_controller_loop_options *node)
{
    for (size_t i = 0; i < SR_ISSUERS_MAX; i++) {
        if (fetchers->list[i] != NULL) {
            fetchers->list[i]->config = node->config;
        } else if (i < node->config->policy.auth.issuers_count) {
            struct sr_key_fetcher *fetcher = fetchers->list[i] = sr_zalloc(sizeof(*fetcher));
            fetcher->store = node->store;
            fetcher->consensus = node->consensus;
            fetcher->proposer = node->proposer;
            fetcher->config = node->config;
            fetcher->position = i;
            sr_worker_init(&fetcher->worker);
            sr_worker_start(&fetcher->worker, "sr-issuer", run, fetcher);
        }
    }
}

void sr_key_fetchers_close(struct sr_key_fetchers *fetchers)
{
    /* All are canceled first, so that their waits overlap. */
    for (size_t i = 0; i < SR_ISSUERS_MAX && fetchers->list[i] != NULL; i++) {
        sr_worker_cancel(&fetchers->list[i]->worker);
    }
    for (size_t i = 0; i < SR_ISSUERS_MAX && fetchers->list[i] != NULL; i++) {
        sr_worker_close(&fetchers->list[i]->worker);
        sr_policy_cache_close(&fetchers->list[i]->policy);
        sr_free(SR_TAKE(fetchers->list[i]));
    }
}
