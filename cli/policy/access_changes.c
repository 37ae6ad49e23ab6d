/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches the users that the review of a change needs, and prints the result of
 * storage/state/review/changes.h.
 */
#include "cli/policy/access_changes.h"

#include "storage/state/review/changes.h"

const Strongroom__V1__DescribeAccessResponse *access_fetch(struct sr_remote *remote,
                                                           struct sr_err *err)
{
    Strongroom__V1__DescribeAccessRequest request = STRONGROOM__V1__DESCRIBE_ACCESS_REQUEST__INIT;
    const Strongroom__V1__DescribeAccessResponse *response = (const void *)sr_remote_call(
        remote, SR_METHOD_POLICY_DESCRIBE_ACCESS, REMOTE_READ, &request.base, NULL, err);
    if (response != NULL && response->state == NULL) {
        (void)sr_err_set(err, SR_FORMAT, "the response has no users");
        return NULL;
    }
    return response;
}

void access_print_line(const json_t *change)
{
    const json_t *effects = json_object_get(change, "effects");
    output_result(NULL, "* %s%s\n", json_string_value(json_object_get(change, "change")),
                  json_is_true(json_object_get(change, "weakens")) ? " (widens access)" : "");
    for (size_t i = 0; i < json_array_size(effects); i++) {
        output_result(NULL, "    %s\n", json_string_value(json_array_get(effects, i)));
    }
}

bool access_print_change(struct sr_remote *remote, const Strongroom__V1__PolicyState *state,
                         const Strongroom__AuthChange *change, json_t *changes, struct sr_err *err)
{
    const Strongroom__V1__DescribeAccessResponse *access = access_fetch(remote, err);
    if (access == NULL ||
        sr_review_access_change(&(struct sr_review_basis){state, access->state, SIZE_MAX}, change,
                                changes, err) != SR_OK) {
        return false;
    }
    access_print_line(json_array_get(changes, json_array_size(changes) - 1));
    return true;
}

void access_print_index(const Strongroom__V1__IndexCreateRequest *index, json_t *changes)
{
    sr_review_index(index, changes);
    access_print_line(json_array_get(changes, json_array_size(changes) - 1));
}
