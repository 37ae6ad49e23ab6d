/* SPDX-License-Identifier: Apache-2.0
 *
 * A row in the table of methods (methods.c): who may call it, and which nodes serve it.
 */
#ifndef SR_NODE_API_CORE_METHOD_H
#define SR_NODE_API_CORE_METHOD_H

#include "node/api/core/internal.h"

/* Healthy voters serve every method. These flags say which other nodes serve it, too: learners, and
 * nodes whose state was found to differ. A learner also serves serializable Ranges. */
enum { ON_LEARNER = 1, ON_QUARANTINED = 2, ON_ANY = ON_LEARNER | ON_QUARANTINED };
/* Only for administrators (administrator.c). But all clients may ask which alarms there are. */
enum { ADMIN_ONLY = 4 };
/* The call goes on, and its client may send several messages (streams.c). */
enum { STREAM = 8 };
/* Also for clients that have not logged in (access.c). All others need a user as soon as
 * authentication is on, and for keys its permissions. A method whose client sends several messages
 * must be open, and check each of them. */
enum { OPEN = 16 };
/* Only for the role root, or, while authentication is off, for administrators. */
enum { ROOT = 32 };
/* For what makes no command, since commands have their entries in the audit log anyway (audit.c).
 * AUDITED: it runs once its entry is committed. NOTED: its entry is proposed, but it runs at once,
 * as it must work without a majority. */
enum { AUDITED = 256, AUDITED_ASYNC = 512 };

struct api_method {
    const char *path;
    const ProtobufCMessageDescriptor *request;
    void (*handle)(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
    unsigned flags; /* ON_LEARNER, ON_QUARANTINED, GUARDED, STREAM, OPEN, ROOT */
};

/* dispatch.c: the row of @path. NULL: there is none. */
const struct api_method *api_method_of(const char *path);

/* methods.c: answer a call whose path is not in the table. */
void api_fail_unknown(struct sr_call *call);

/* admission.c */
/* Why this node does not serve @method now, or not with this certificate. SR_API_NONE: it does. */
enum sr_api_error api_check_admission(struct sr_api *api, const struct sr_call *call,
                                      const struct api_method *method,
                                      const ProtobufCMessage *message);
/* Why the user of @call may not call @method, as far as this node knows. */
enum sr_api_error api_authorize(struct sr_api *api, const struct sr_call *call,
                                const struct api_method *method, const ProtobufCMessage *message);
/* Why the client of a running GUARDED call may no longer make it. */
enum sr_api_error api_reauthorize(struct sr_api *api, const struct sr_call *call);

#endif
