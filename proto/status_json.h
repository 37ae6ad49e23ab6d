/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the JSON form of the member status and of a finding, for both the admin port and the
 * command (decision 0161). Unknown values are null. Pure functions; each object returned is new.
 */
#ifndef SR_PROTO_STATUS_JSON_H
#define SR_PROTO_STATUS_JSON_H

#include "base/json/object.h"
#include "proto/strongroom.pb-c.h"

/* Who reads a status. The admin port can have another CA than the client port, or none. */
enum sr_audience {
    SR_AUDIENCE_MONITORING, /* gets a subset of the fields */
    SR_AUDIENCE_CLIENT,
};

/* Omits the findings, because the command merges those of several nodes. */
json_t *sr_member_status_json(const Strongroom__V1__MemberStatusResponse *status,
                              enum sr_audience audience);
/* All fields of the result are strings. */
json_t *sr_finding_json(const Strongroom__V1__Finding *finding);
/* Returns "voter", "learner", "standby", or "none". */
const char *sr_role_name(Strongroom__V1__Role role);

#endif
