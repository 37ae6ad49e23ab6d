/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which calls need an audit event, and whether that precedes the call or its response.
 */
#include "node/api/audit/audit.h"

#include <string.h>

#include "base/clock.h"
#include "node/api/audit/response.h"
#include "node/api/auth/auth.h"
#include "node/api/core/shares.h"
#include "proto/key_pattern.h"
#include "proto/level.h"
#include "proto/message.h"
#include "proto/subject_export.pb-c.h"
#include "proto/validate.h"
#include "storage/audit/key_list.h"
#include "storage/state/cluster/cluster.h"

/* How long one entry covers the calls of a client that reads on in the audit log. */
#define READ_NS (UINT64_C(3600) * 1000000000)

/* A star is a wildcard even in a policy of release 0.9.0, because that is what its author meant,
 * and it can only add entries. */
static bool touches(const Strongroom__V1__AuditPolicy *policy, const struct sr_audit_key *key)
{
    for (size_t i = 0; i < policy->n_read_prefixes; i++) {
        if (sr_pattern_overlaps(policy->read_prefixes[i], NULL, key->begin, key->end)) {
            return true;
        }
    }
    return false;
}

/* Whether @keys reads or compares a key under a read prefix of the policy, or of the initial one
 * until then. */
static bool covers(struct sr_api *api, const struct sr_buf *keys)
{
    const Strongroom__V1__AuditPolicy *policy = api_audit_state(api)->policy;
    Strongroom__V1__AuditPolicy initial = sr_policy_audit(api->env->policy);
    struct sr_reader reader = sr_reader_of(keys->data, keys->size);
    struct sr_audit_key key;
    while (sr_audit_keys_next(&reader, &key)) {
        if ((key.use == SR_AUDIT_READ || key.use == SR_AUDIT_COMPARE) &&
            (touches(policy, &key) || (api->policy.version == 0 && touches(&initial, &key)))) {
            return true;
        }
    }
    return false;
}

bool api_audit_covers(struct sr_api *api, const struct sr_interval *interval)
{
    struct sr_buf *keys = &api_audit(api)->description.keys;

    sr_buf_clear(keys);
    sr_audit_keys_add(keys, SR_AUDIT_READ, interval->begin, interval->end);
    return covers(api, keys);
}

/* Whether this node evaluates @txn outside the log. */
static bool is_evaluated_locally(const struct sr_api *api, const Etcdserverpb__TxnRequest *txn)
{
    return sr_txn_is_read_only(txn) && sr_validate_txn(txn, api_txn_ops_max(api)) == SR_API_NONE;
}

/* Whether @message, the request of a method that is audited by its keys, reads any outside the log.
 * Apply audits a transaction that goes through the log. */
static bool reads_keys(const struct sr_api *api, const ProtobufCMessage *message)
{
    if (message->descriptor == &etcdserverpb__txn_request__descriptor) {
        return is_evaluated_locally(api, (const Etcdserverpb__TxnRequest *)message);
    }
    if (message->descriptor == &etcdserverpb__lease_time_to_live_request__descriptor) {
        return api_lists_lease_keys(message);
    }
    return true;
}

static bool is_audited_read(struct sr_api *api, const ProtobufCMessage *message,
                            enum sr_method_audit audit)
{
    /* An export can read the audit log, which is audited whatever the read prefixes are. */
    if (message->descriptor == &strongroom__v1__subject_export_request__descriptor) {
        return true;
    }
    if (audit != SR_AUDITED_BY_KEYS || !reads_keys(api, message)) {
        return false;
    }
    struct sr_buf *keys = &api_audit(api)->description.keys;
    sr_buf_clear(keys);
    /* A request that does not name its keys may read any. To assume none instead would let a new
     * method read records without an entry. */
    if (!sr_audit_keys_of(keys, message) && !sr_audit_keys_of_fields(keys, message)) {
        sr_audit_keys_add_prefix(keys, SR_AUDIT_READ, (struct sr_bytes){0});
    }
    return keys->size > 0 && covers(api, keys);
}

/* Whether @message reveals anything about an audited key, as compares and prev_kv do. */
static bool observes_audited_keys(struct sr_api *api, const ProtobufCMessage *message,
                                  enum sr_method_audit audit)
{
    if (api_reads_all_keys(message) || is_audited_read(api, message, audit)) {
        return true;
    }
    struct sr_buf *keys = &api_audit(api)->description.keys;
    sr_buf_clear(keys);
    return (sr_audit_keys_of(keys, message) || sr_audit_keys_of_fields(keys, message)) &&
           covers(api, keys);
}

/* Identifies the connection, user, and end user of @call in @out. */
static void name_reader(struct sr_api *api, const struct sr_call *call, struct sr_buf *out)
{
    Strongroom__Caller caller;
    (void)api_identify(api, call, &caller);
    sr_buf_clear(out);
    sr_buf_append(out, call->actor, strlen(call->actor) + 1);
    sr_buf_append(out, caller.user, strlen(caller.user) + 1);
    sr_buf_append(out, call->client.data, call->client.size);
    sr_buf_append(out, call->attribution.data, call->attribution.size);
}

/* Finds the audited read that @call continues after the entry @after. A reader cannot go back, so
 * one audit entry covers at most one scan of the log. */
static struct api_audit_reader *find_reader(struct sr_api *api, const struct sr_call *call,
                                            uint64_t after)
{
    SR_AUTO(sr_buf_close) struct sr_buf name = {0};
    name_reader(api, call, &name);
    for (size_t i = 0; i < API_AUDIT_READERS; i++) {
        struct api_audit_reader *reader = &api_audit(api)->readers[i];
        if (after == reader->after && sr_clock_monotonic_ns() < reader->until_ns &&
            sr_bytes_equal(sr_buf_bytes(&reader->name), sr_buf_bytes(&name))) {
            return reader;
        }
    }
    return NULL;
}

void api_audit_note_read(struct sr_api *api, const struct sr_call *call, uint64_t after,
                         uint64_t last)
{
    struct api_audit *audit = api_audit(api);
    struct api_audit_reader *reader = find_reader(api, call, after);
    if (call->is_recorded) {
        reader = &audit->readers[audit->reader_count++ % API_AUDIT_READERS];
        name_reader(api, call, &reader->name);
        reader->until_ns = sr_clock_monotonic_ns() + READ_NS;
    }
    if (reader != NULL) {
        reader->after = last > after ? last : after;
    }
}

static bool continues_read(struct sr_api *api, const struct sr_call *call,
                           const ProtobufCMessage *message)
{
    return message->descriptor == &strongroom__v1__audit_read_request__descriptor &&
           find_reader(api, call, ((const Strongroom__V1__AuditReadRequest *)message)->after) !=
               NULL;
}

/* This node has applied a command that is newer than the call, so it is also caught up. */
static void on_recorded(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    pending->call->is_recorded = true;
    api_retry_caught_up(api, pending, result);
}

/* Whether @keys reads a range that spans subjects, and in which some reads are audited. */
static bool has_spanning_read(struct sr_api *api, const struct sr_buf *keys)
{
    struct sr_reader reader = sr_reader_of(keys->data, keys->size);
    struct sr_audit_key key;
    while (sr_audit_keys_next(&reader, &key)) {
        if (key.use == SR_AUDIT_READ &&
            sr_audit_key_spans_subjects(api_audit_patterns(api), &key) &&
            touches(api_audit_state(api)->policy, &key)) {
            return true;
        }
    }
    return false;
}

/* Audits the response of @message, if that is a write which also reads across subjects. Apply
 * records the write, but only this node has its response. */
static void audit_response_of_write(struct sr_api *api, struct sr_call *call,
                                    const ProtobufCMessage *message)
{
    struct sr_buf *keys = &api_audit(api)->description.keys;
    if (message->descriptor != &etcdserverpb__txn_request__descriptor &&
        message->descriptor != &etcdserverpb__delete_range_request__descriptor) {
        return;
    }
    sr_buf_clear(keys);
    (void)sr_audit_keys_of(keys, message);
    if (has_spanning_read(api, keys) &&
        sr_store_feature_level(api->env->store) >= SR_LEVEL_AUDITED_RESPONSES) {
        const char *user = api_audit_describe(api, call, message);
        (void)api_audit_omit_spanning_reads(api);
        api_audit_response(api, call, user, API_RESPONSE_OF_WRITE);
    }
}

static bool is_unconditional(const struct sr_call *call, enum sr_method_audit audit)
{
    return audit == SR_AUDITED_ALWAYS || audit == SR_AUDITED_ASYNC || api_is_sign_in(call);
}

/* Arranges the entry of @call. Returns whether its handler may run now. */
static bool record(struct sr_api *api, struct sr_call *call, const ProtobufCMessage *message,
                   enum sr_method_audit audit)
{
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER, .resume = on_recorded};
    bool is_read = !is_unconditional(call, audit);
    const char *user = api_audit_describe(api, call, message);
    if (audit == SR_AUDITED_ASYNC) {
        call->is_recorded = api_audit_propose(api, call, user, "admitted", NULL) == SR_API_NONE;
        return true;
    }
    /* Without authentication, any identity may be an administrator. */
    if ((is_read || api_auth_is_enabled(api)) && api_exceeds(call->identity, SR_RESOURCE_AUDIT)) {
        api_fail_share(call, SR_API_SHARE_EXCEEDED, SR_RESOURCE_AUDIT);
        return false;
    }
    /* The reserve of a full disk is for the administrative calls that free space. */
    if (!(is_read ? api_accepts_audited_reads(api) : api_audit_has_space(api, call))) {
        sr_call_fail_api(call, SR_API_NO_SPACE);
        return false;
    }
    /* The export of a subject names its prefix, whether or not that is one. */
    if (is_read && message->descriptor != &strongroom__v1__subject_export_request__descriptor &&
        api_audit_omit_spanning_reads(api)) {
        api_audit_response(api, call, user, API_RESPONSE_OF_READ);
        return true;
    }
    enum sr_api_error error = api_audit_await(api, call, user, &ops);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
    }
    return false;
}

bool api_audit_admits(struct sr_api *api, struct sr_call *call, const ProtobufCMessage *message,
                      enum sr_method_audit audit)
{
    bool is_on = api_audit_is_on(api);
    /* Auditing has not started, or this node has not applied that yet since it restarted. */
    if (!is_on && api->policy.version == 0 && api->env->policy->audit.read_prefixes_count > 0 &&
        observes_audited_keys(api, message, audit)) {
        sr_call_fail_api(call, SR_API_AUDIT_NOT_STARTED);
        return false;
    }
    if (call->is_recorded || call->audited_response != NULL || !is_on) {
        return true;
    }
    if (!is_unconditional(call, audit) && !is_audited_read(api, message, audit)) {
        audit_response_of_write(api, call, message);
        return true;
    }
    return continues_read(api, call, message) || record(api, call, message, audit);
}
