/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts how many subjects each identity reads, so that a mass read fires an alert (decision 0220).
 * A subject is a person whose records share a key prefix, which a pattern of the policy defines.
 * Nothing is rejected, because a wrong limit must not withhold a record. The counter is a set,
 * so a subject counts once, even if sending its response takes several attempts.
 *
 * One request can name a million subjects, or none, as a lookup in an index does. So the subjects
 * are taken from the responses. That is also the one place that ranges, transactions, previous
 * values, watches, the history, and lookups all pass, whichever thread has read their records.
 */
#include "node/api/core/subject_reads.h"

#include "node/api/core/shares.h"
#include "proto/kv.pb-c.h"
#include "proto/message.h"
#include "proto/subject.h"

/* Without patterns there are no subjects, and a limit of 0 disables the alert. */
static bool is_counting(const struct sr_policy *policy)
{
    return policy->erasure.subjects_count > 0 && policy->audit.max_subjects_per_hour > 0;
}

/* Services call this directly for a response without the key, such as a chunk of a blob, in which
 * the scan below would find nothing. */
void api_count_subject_of(const struct sr_call *call, struct sr_bytes key)
{
    const struct sr_api *api = call->identity->api;
    const struct sr_policy *policy = api_policy(api);
    for (unsigned i = 0; is_counting(policy) && i < policy->erasure.subjects_count; i++) {
        const struct sr_bytes subject = {key.data,
                                         sr_subject_size(policy->erasure.subjects[i], key)};
        if (subject.size > 0) {
            /* The share is the identity's account on the whole node, so reads on different loops
             * add up. The store supplies the key of the set's hash, so that a reader cannot
             * choose subjects that count as one. */
            sr_share_count_subject(api->env->store, call->identity->share, subject,
                                   policy->audit.max_subjects_per_hour);
            return; /* patterns do not overlap */
        }
    }
}

static void visit_key(void *call, struct sr_bytes key)
{
    api_count_subject_of(call, key);
}

void api_count_subjects_in(const struct sr_call *call, struct sr_bytes response)
{
    const struct sr_api *api = call->identity->api;
    /* This runs for every response with records, so the scan is skipped if nothing would count. */
    if (!is_counting(api_policy(api))) {
        return;
    }
    /* Every record in a response is a KeyValue. The visitor finds their keys at any depth, without
     * unpacking the response. */
    const struct sr_field_visitor visitor = {
        .field =
            protobuf_c_message_descriptor_get_field_by_name(&mvccpb__key_value__descriptor, "key"),
        .visit = visit_key,
        .arg = sr_unconst(call)};
    sr_message_visit(sr_method_find(call->path)->response, response, &visitor);
}
