/* SPDX-License-Identifier: Apache-2.0
 *
 * Users get a password. It is checked against the cluster's rules and hashed here, before there is
 * a command. So it is in no log and on no disk. Whoever brings users from etcd has bcrypt hashes
 * instead of passwords, and may set these (docs/decisions/0046).
 */
#include <openssl/evp.h>
#include <string.h>

#include "base/secret.h"
#include "node/api/auth/auth.h"
#include "node/api/auth/password_rules.h"
#include "node/api/core/internal.h"
#include "node/api/core/request_id.h"
#include "proto/message.h"

#define BCRYPT_BYTES 60

void api_password_submit(struct sr_api *api, struct sr_call *call, const char *user,
                         const char *password, const char *hash, uint64_t tag, api_resume_fn resume)
{
    struct api_pending *pending = api_pending_add(api, call, API_PENDING_PASSWORD);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return;
    }
    struct sr_passwords *passwords = api->env->passwords;
    struct sr_password_call caller = {
        .origin = api->origin, .sequence = pending->sequence, .actor = call->actor};
    api_request_salt(call, user, caller.salt);
    pending->resume = resume;
    pending->tag = tag;
    if (!(hash == NULL ? sr_passwords_hash(passwords, &caller, password)
                       : sr_passwords_check(passwords, &caller, password, hash))) {
        api_pending_fail(api, pending, SR_API_LOGINS_BUSY);
    }
}

/* Both requests have the same fields, but are of different types. */
struct password_request {
    const char *user;
    char **password;
    char **hash;
    bool no_password; /* the user shall never have one */
    Strongroom__AuthChange change;
};

static struct password_request read_request(ProtobufCMessage *message)
{
    struct password_request read = {.change = STRONGROOM__AUTH_CHANGE__INIT};
    if (message->descriptor == &etcdserverpb__auth_user_add_request__descriptor) {
        Etcdserverpb__AuthUserAddRequest *request = (Etcdserverpb__AuthUserAddRequest *)message;
        read.user = request->name;
        read.password = &request->password;
        read.hash = &request->hashedpassword;
        read.no_password = request->options != NULL && request->options->no_password;
        read.change.change_case = STRONGROOM__AUTH_CHANGE__CHANGE_USER_ADD;
        read.change.user_add = request;
    } else {
        Etcdserverpb__AuthUserChangePasswordRequest *request =
            (Etcdserverpb__AuthUserChangePasswordRequest *)message;
        read.user = request->name;
        read.password = &request->password;
        read.hash = &request->hashedpassword;
        read.change.change_case = STRONGROOM__AUTH_CHANGE__CHANGE_USER_PASSWORD;
        read.change.user_password = request;
    }
    return read;
}

/* Propose the change with @hash instead of a password. */
static void propose_hash(struct sr_api *api, struct sr_call *call, struct password_request *request,
                         char *hash)
{
    char empty[] = "";
    sr_secret_wipe(*request->password, strlen(*request->password));
    *request->password = empty;
    *request->hash = hash;
    api_auth_propose(api, call, &request->change);
}

static void on_hashed(struct sr_api *api, struct sr_call *call, uint64_t tag,
                      struct sr_result *result)
{
    (void)tag;
    ProtobufCMessage *message = api_unpack_request(api, call);
    if (message == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS); /* memory is short */
    } else {
        struct password_request request = read_request(message);
        propose_hash(api, call, &request, (char *)result->body.data);
    }
    sr_arena_reset(&api->arena);
}

/* etcd wants the base64 of a bcrypt string. */
static void import_bcrypt(struct sr_api *api, struct sr_call *call,
                          struct password_request *request)
{
    unsigned char hash[BCRYPT_BYTES + 3] = {0};
    const char *encoded = *request->hash;
    size_t size = strlen(encoded);
    if (size != BCRYPT_BYTES / 3 * 4 ||
        EVP_DecodeBlock(hash, (const unsigned char *)encoded, (int)size) != BCRYPT_BYTES ||
        !sr_password_is_bcrypt((const char *)hash)) {
        sr_call_fail_api(call, SR_API_HASH_INVALID);
        return;
    }
    propose_hash(api, call, request, (char *)hash);
}

void api_user_password(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    struct password_request request = read_request(message);
    char text[SR_PASSWORD_TEXT_MAX];
    char empty[] = "";
    call->is_secret = true;
    if (request.no_password) {
        propose_hash(api, call, &request, empty);
    } else if ((*request.password)[0] == 0 && (*request.hash)[0] != 0) {
        import_bcrypt(api, call, &request);
    } else if (!sr_password_validate(api_login_rules(api), request.user, *request.password, text)) {
        sr_call_fail(call, SR_GRPC_INVALID_ARGUMENT, text);
    } else {
        api_password_submit(api, call, request.user, *request.password, NULL, 0, on_hashed);
        sr_secret_wipe(*request.password, strlen(*request.password));
    }
}
