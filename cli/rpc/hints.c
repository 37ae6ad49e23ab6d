/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses a hint by the most specific thing that is known about a failure (decision 0491):
 *
 *   1. The outcome, if a change may have been applied. Any advice to try again would be unsafe.
 *   2. The reason that a node has stated.
 *   3. Why the connections have failed, if no node has stated a reason.
 *   4. The library's code.
 *
 * A code covers many causes, so its hint must be true of all of them. Advice for one cause belongs
 * in the row of its reason or its connection failure.
 */
#include "cli/rpc/hints.h"

#include <string.h>

#include "proto/api_error.h"

/* One node without a leader may merely be cut off, while the call was slow at the others. */
#define NO_LEADER_HINT                                                                             \
    "if `strongroom status` shows a leader, try again, or increase --timeout; if it shows that "   \
    "voters are down, start a majority, or see docs/operations/lost-quorum.md"
#define TOKEN_HINT                                                                                 \
    "the token must match an entry of auth.issuers in the policy: check the options of "           \
    "`strongroom login`, or the --token-file"
#define END_USER_HINT                                                                              \
    "pass a current token of the end user with --end-user-token-file, and --purpose"
#define ERASURE_HINT    "`strongroom erase status SUBJECT` shows the state of its erasure"
#define USERS_HINT      "`strongroom user list` lists the users"
#define ROLES_HINT      "`strongroom role list` lists the roles"
#define MEMBERS_HINT    "`strongroom member list` shows the members, and their roles and addresses"
#define INDEXES_HINT    "`strongroom index list` shows the indexes and their states"
#define PENDING_HINT    "`strongroom pending list` shows the actions that wait for a second person"
#define TAKEOVER_HINT   "`strongroom takeover status` shows what is left, and the next commands"
#define DICTIONARY_HINT "`strongroom dictionary list` lists the dictionaries"
#define SHARE_HINT      "wait, or have the share raised; see docs/operations/shares.md"
#define STATUS_HINT     "`strongroom status` shows the state of each member, and what to do"
#define BROKEN_HINT     "try again; if it recurs, see the log of the node, and of any proxy before it"
#define PORT_HINT       "--endpoints must name the client port of a node, which is 2379 by default"

/* A reason needs no row if its message already has the remedy, or names the invalid argument. */
/* NOLINTBEGIN(bugprone-suspicious-missing-comma): each row has a designator */
static const char *const reason_hints[SR_API_ERROR_COUNT] = {
    /* Who the caller is. */
    [SR_API_AUTHENTICATION_FAILED] =
        "check --user and the password; `strongroom user unlock` lifts a lockout",
    [SR_API_USER_EMPTY] = "pass --user, or a --cert whose name is that of a user; a new user may "
                          "still wait for a confirmation",
    [SR_API_CERTIFICATE_REVOKED] = "get a new one for --cert and --key",
    [SR_API_IDENTITY_REVOKED] = "a new certificate or password does not help: an administrator "
                                "must run `strongroom access identity reinstate NAME`",
    [SR_API_ADMINISTRATOR_REVOKED] =
        "other administrators can run `strongroom access identity reinstate NAME`",
    [SR_API_KEY_NOT_BOUND] = "use the --key that is bound to this name, or have the output of "
                             "`strongroom cert binding` added to the policy",
    [SR_API_TOKEN_EXPIRED] = "run `strongroom login`, or renew the --token-file",
    [SR_API_TOKEN_REJECTED] = TOKEN_HINT,
    [SR_API_INVALID_TOKEN] = TOKEN_HINT,
    [SR_API_TOO_MANY_INVALID_TOKENS] = TOKEN_HINT,
    [SR_API_ISSUER_KEY_UNAVAILABLE] =
        "check that the leader can reach the issuer; until then, use --cert and --key",
    [SR_API_NAME_RESERVED] = "use another name, or that account's token",

    /* What the caller may do. */
    [SR_API_PERMISSION_DENIED] = "`strongroom whoami` shows your identity and roles: use another "
                                 "--user or --cert, or request the permission",
    [SR_API_NOT_ADMINISTRATOR] = "pass an administrator's --cert and --key",
    [SR_API_CERTIFICATE_REQUIRED] = "pass an administrator's --cert and --key, and no --token-file",
    [SR_API_FAILOVER_DENIED] = "pass a failover operator's --cert and --key",
    [SR_API_ATTRIBUTION_REQUIRED] = "pass --on-behalf-of and --purpose",
    [SR_API_END_USER_REJECTED] = END_USER_HINT,
    [SR_API_END_USER_REQUIRED] = END_USER_HINT,
    [SR_API_END_USER_DENIED] = "the end user needs the permission too, whatever your own roles",

    /* Users and roles. */
    [SR_API_ROOT_USER_NOT_FOUND] = "create it with `strongroom user add root`, then run "
                                   "`strongroom user grant-role root root`",
    [SR_API_ROOT_ROLE_NOT_FOUND] = "run `strongroom user grant-role root root`",
    [SR_API_USER_EXISTS] = USERS_HINT,
    [SR_API_USER_NOT_FOUND] = USERS_HINT,
    [SR_API_ROLE_EXISTS] = ROLES_HINT,
    [SR_API_ROLE_NOT_FOUND] = ROLES_HINT,
    [SR_API_ROLE_NOT_GRANTED] = "`strongroom user get NAME` shows its roles",
    [SR_API_PERMISSION_NOT_GRANTED] = "`strongroom role get NAME` shows its permissions",
    [SR_API_AUTH_NOT_ENABLED] = "omit --user, or run `strongroom access auth enable`",
    [SR_API_PASSWORD_REJECTED] = "choose another password",
    [SR_API_IDENTITY_NOT_REVOKED] = "`strongroom access identity list` lists the revoked names",
    [SR_API_EMERGENCY_NOT_OPEN] = "`strongroom access emergency list` shows which are open",

    /* Actions that need a second person. */
    [SR_API_SECOND_APPROVER] = "have a second person confirm with their own certificate, or use "
                               "cluster.confirmed_actions",
    [SR_API_SECOND_PERSON_UNKNOWN] =
        "have another person confirm with --cert and --key, or list both in approval.approvers; "
        "an erasure then needs `strongroom erase approve`",
    [SR_API_ACTION_NOT_PENDING] = "it may have been carried out or canceled, or have expired; see "
                                  "`strongroom pending list`",
    [SR_API_ACCESS_PENDING] = PENDING_HINT,
    [SR_API_ERASURE_PENDING] = PENDING_HINT,
    [SR_API_TOO_MANY_PENDING] = PENDING_HINT,
    [SR_API_TOO_MANY_HIDDEN] = PENDING_HINT,
    [SR_API_TOO_MANY_SHORTENINGS] = PENDING_HINT,

    /* Subjects. */
    [SR_API_NOT_A_SUBJECT] = "`strongroom policy show` prints erasure.subjects",
    [SR_API_SUBJECT_HELD] =
        "`strongroom hold list SUBJECT` shows the cases that must release it first",
    [SR_API_SUBJECT_NOT_HELD] = "`strongroom hold list` shows the holds and their cases",
    [SR_API_SUBJECT_HIDDEN] = ERASURE_HINT,
    [SR_API_RETENTION_HIDDEN] = ERASURE_HINT,
    [SR_API_SUBJECT_NOT_HIDDEN] = ERASURE_HINT,
    [SR_API_ERASURE_BEGUN] = ERASURE_HINT,
    [SR_API_SUBJECT_ERASED] =
        "drop the data of the erased person, or give a person who has returned a new ID",

    /* Records. */
    [SR_API_REQUEST_TOO_LARGE] = HINT_TOO_LARGE,
    [SR_API_MESSAGE_TOO_LARGE] = HINT_TOO_LARGE,
    [SR_API_TOO_MANY_OPS] = "split the transaction, or raise client.max_txn_ops in the policy",
    [SR_API_FUTURE_REVISION] = "`strongroom status` shows the current revision",
    [SR_API_TIME_COMPACTED] = "request a later time",
    [SR_API_POSITION_COMPACTED] = "discard your copy, and read the feed without a position",
    [SR_API_POSITION_REPLACED] = "discard your copy, and read the feed without a position",
    [SR_API_LEASE_NOT_FOUND] = "it may have expired; `strongroom lease list` lists the leases",
    [SR_API_BLOB_NOT_FOUND] = "`strongroom list PREFIX --keys-only` lists the keys",
    [SR_API_NOT_A_BLOB] = "read it with `strongroom get`",
    [SR_API_UPLOAD_NOT_FOUND] = "upload the blob again",
    [SR_API_UPLOAD_INCOMPLETE] = "upload the blob again",
    [SR_API_INDEX_EXISTS] = INDEXES_HINT,
    [SR_API_INDEX_NOT_FOUND] = INDEXES_HINT,
    [SR_API_INDEX_NOT_READY] = INDEXES_HINT,
    [SR_API_INDEX_VALUE] = "correct the value",
    [SR_API_INDEX_LIMIT] = "correct the value",
    [SR_API_INDEX_TIME] = "correct the value",
    [SR_API_DICTIONARY_MISSING] = DICTIONARY_HINT,
    [SR_API_DICTIONARY_NOT_FOUND] = DICTIONARY_HINT,

    /* The state of the cluster. */
    [SR_API_NO_LEADER] = NO_LEADER_HINT,
    [SR_API_NO_SPACE] = "free space, or raise the quota; see docs/operations/space.md",
    [SR_API_SHARE_EXCEEDED] = SHARE_HINT,
    [SR_API_THROTTLED] = SHARE_HINT,
    [SR_API_CORRUPT] = STATUS_HINT,
    [SR_API_VALUE_UNREADABLE] = STATUS_HINT,
    [SR_API_AUDIT_UNREADABLE] = STATUS_HINT,
    [SR_API_NOT_ENOUGH_STARTED] = STATUS_HINT,
    [SR_API_MEMBERSHIP_UNSAFE] = STATUS_HINT,
    [SR_API_SWITCHOVER_REJECTED] = STATUS_HINT,
    [SR_API_LEARNER_NOT_READY] = "`strongroom member wait NAME` waits until it has caught up",
    [SR_API_MEMBER_NOT_FOUND] = MEMBERS_HINT,
    [SR_API_MEMBER_NAME_EXISTS] = MEMBERS_HINT,
    [SR_API_PEER_URL_EXISTS] = MEMBERS_HINT,
    [SR_API_NOT_A_LEARNER] = MEMBERS_HINT,
    [SR_API_BAD_TRANSFEREE] = MEMBERS_HINT,
    [SR_API_JOIN_TOKEN_NOT_STORED] = "run `strongroom member remove NAME`, and then this command",
    [SR_API_UPGRADE_INCOMPLETE] = "`strongroom status` shows the version of each node",
    [SR_API_METHOD_NOT_FOUND] = "the node may be older than this command; `strongroom status` "
                                "shows the version of each node",
    [SR_API_NOT_ON_CONSOLE] = PORT_HINT,
    [SR_API_BACKUP_NOT_CONFIGURED] = "see docs/operations/backups.md",
    [SR_API_TARGET_NOT_FOUND] = "`strongroom backup status` lists the targets",
    [SR_API_NO_REMAINDER] = TAKEOVER_HINT,
    [SR_API_REMAINDER_UNREAD] = TAKEOVER_HINT,
    [SR_API_NOT_A_FORMER_HOLDER] = TAKEOVER_HINT,
};
/* NOLINTEND(bugprone-suspicious-missing-comma) */

/* A failed connection has no reason, so its cause is found in the library's message, which lists
 * the problem of each endpoint. The first row that matches wins. What a node has reported comes
 * before the silence of another, because starting that one would only lead to the same rejection.
 */
static const struct {
    const char *phrase;
    /* Whether it also explains a timeout. One node that is down or misconfigured does not, because
     * the call may have been slow at another. */
    bool explains_timeout;
    const char *hint;
} connection_hints[] = {
    {"no leader", true, NO_LEADER_HINT},
    /* The node has rejected the client. OpenSSL's versions differ in the word before "alert". The
     * first is also sent for a revoked name, and for a key that is not bound to its name. */
    {"alert certificate revoked", true,
     "get a new certificate, unless its name is revoked (`strongroom access identity list`) or "
     "bound to another key (cluster.public_keys), which an administrator can check"},
    {"alert certificate expired", true,
     "renew --cert, as with `strongroom cert renew`; if it is still valid, check the node's clock "
     "and whether its revocation list has expired"},
    {"alert unknown ca", true,
     "the node does not trust the issuer of --cert: use a certificate from this cluster's CA"},
    {"alert certificate required", true, "this node requires --cert and --key"},
    {"alert unsupported certificate", true,
     "--cert is not for clients: use one from `strongroom cert create-client`"},
    {"alert bad certificate", true,
     "the node has rejected --cert, which may not be valid yet: check the clocks, and the node's "
     "log"},
    /* The client has rejected the node. */
    {"hostname mismatch", false,
     "put a name from the node's certificate in --endpoints, or reissue it with this name"},
    {"IP address mismatch", false,
     "put a name from the node's certificate in --endpoints, or reissue it with this address"},
    {"the node's certificate: certificate has expired", false,
     "check this machine's clock, or renew the node's certificate with `strongroom cert renew`"},
    {"the node's certificate: certificate is not yet valid", false, "check this machine's clock"},
    {"the node's certificate: ", false,
     "--cacert must be the CA of this cluster: check it, and that --endpoints names this cluster"},
    /* Something else listens there, or the connection has broken. */
    {"alert no application protocol", false, PORT_HINT},
    {"wrong version number", false, PORT_HINT},
    {"does not serve gRPC", false, PORT_HINT},
    {"TLS: ", false, BROKEN_HINT},
    {"the node closed the", false, BROKEN_HINT},
    {"the connection was lost", false, BROKEN_HINT},
    /* Nothing responds. */
    {"failed to resolve the host name", false,
     "check the host names in --endpoints or in `strongroom profile show`, and this machine's DNS"},
    {"Connection refused", false,
     "check that the nodes are running and not sealed, and the endpoints that `strongroom profile "
     "show` prints"},
    {"connect: ", false, "check that the machines are up, and the routes and firewalls to them"},
    {"not responding", true,
     "check that the node is up, and the routes and firewalls to it, or increase --timeout"},
};

static const char *connection_hint(const struct strongroom_result *result)
{
    for (size_t i = 0; i < sizeof(connection_hints) / sizeof(connection_hints[0]); i++) {
        if ((result->code == STRONGROOM_UNAVAILABLE ||
             (result->code == STRONGROOM_TIMEOUT && connection_hints[i].explains_timeout)) &&
            strstr(result->message, connection_hints[i].phrase) != NULL) {
            return connection_hints[i].hint;
        }
    }
    return NULL;
}

/* The library itself rejects these, so they have no reason either. */
static const char *invalid_hint(const struct strongroom_result *result)
{
    if (strstr(result->hint, "strongroom blob put") != NULL) {
        return HINT_TOO_LARGE;
    }
    return strstr(result->message, " in PEM (") != NULL
               ? "check the files in --cacert, --cert, and --key, or in `strongroom profile show`"
               : "correct the command; see --help";
}

static const char *code_hint(const struct strongroom_result *result)
{
    switch (result->code) {
    case STRONGROOM_CORRUPT:
    case STRONGROOM_DUPLICATE:
        return result->hint;
    case STRONGROOM_RESPONSE_LOST:
        return "do not repeat the change: read the current state";
    case STRONGROOM_TIMEOUT:
        return "check the cluster with `strongroom status`, or increase --timeout";
    case STRONGROOM_UNAVAILABLE:
        return "check `strongroom status`, and try again";
    case STRONGROOM_PROTOCOL:
        return PORT_HINT;
    case STRONGROOM_UNAUTHENTICATED:
        return "check --user and the password, or the --token-file, or run `strongroom login`";
    case STRONGROOM_DENIED:
        return "use an authorized --user or --cert, or request the permission";
    case STRONGROOM_NOT_FOUND:
        return "check the name or ID";
    case STRONGROOM_COMPACTED:
        return "request a later revision";
    case STRONGROOM_EXPIRED:
        return "stop the work that depends on it, and get a new lock or lease";
    case STRONGROOM_REPLACED:
        return "the new cluster may lack recent writes: check the records, and run this again";
    case STRONGROOM_INVALID:
        return invalid_hint(result);
    default:
        return "fix the cause that the error names, and try again";
    }
}

const char *hint_for(const struct strongroom_result *result)
{
    /* The reason is that of the last attempt, and an earlier one may have been applied. */
    if (result->code == STRONGROOM_OUTCOME_UNKNOWN) {
        return HINT_OUTCOME_UNKNOWN;
    }
    const char *hint = reason_hints[sr_api_error_of_name(result->reason)];
    if (hint == NULL && result->reason[0] == 0) {
        hint = connection_hint(result);
    }
    return hint != NULL ? hint : code_hint(result);
}
