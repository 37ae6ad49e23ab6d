/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the client side of joining. An attempt queries each known member in turn. One request
 * is for both a member slot and a repair, because an empty node cannot know whether it has been a
 * member.
 *
 * The master key is loaded only when a member requests its proof, because a key service may bill
 * and audit each call.
 *
 * A node that has lost its data has also lost the cluster's revocations, and any server with a
 * certificate of the CA can call it. It therefore accepts a repair only if
 *
 *   - the reply has its repair key, which no other cluster knows, and
 *   - a second member, with another certificate, sends the same reply. A former member knows the
 *     repair key too, and could otherwise draw the node and its clients into a cluster of its own.
 */
#include "node/cluster/join.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/dir.h"
#include "base/file.h"
#include "base/log.h"
#include "base/secret.h"
#include "node/cluster/rejoin.h"
#include "node/cluster/repair/files.h"
#include "node/cluster/repair/rules.h"
#include "node/datadir/datadir.h"
#include "node/datadir/joined.h"
#include "node/datadir/repair/peers.h"
#include "node/peer/frame.h"
#include "node/peer/peers.h"
#include "proto/file_names.h"

#include "proto/member.h"
#include "proto/message.h"
#include "storage/encryption/repair_key.h"

#define TOKEN_BYTES_MAX 256
#define CONNECT_MS      3000
/* From DIR/repair-peers, cluster.members, cluster.join.peers, and callers. */
#define CONTACTS_MAX ((size_t)4 * SR_MEMBERS_MAX)

struct contact {
    char name[SR_PEER_NAME_MAX]; /* "": its certificate must be valid for the host */
    char address[SR_PEER_ADDRESS_MAX];
    bool is_caller;  /* it is known only from its own claim */
    bool has_called; /* so it is probably running */
};

/* A reply, which may be a rejection, and who has sent it. */
struct response {
    Strongroom__JoinReply *reply; /* NULL: there is none */
    /* Bit i is set if the sender's certificate is valid for the name of the reply's member i. */
    uint32_t sender_names;
};

struct sr_joiner {
    struct sr_joiner_options options;
    struct sr_buf token;
    struct sr_err missing_token;        /* status SR_OK: it is not missing */
    struct sr_master_keys *master_keys; /* NULL until a member requests a proof */
    Strongroom__RepairRequest repair;   /* without proofs */
    struct contact contacts[CONTACTS_MAX];
    size_t contact_count;
};

/* ---- The token ---- */

static void trim(struct sr_buf *token)
{
    while (token->size > 0 &&
           (token->data[token->size - 1] == '\n' || token->data[token->size - 1] == '\r')) {
        token->size--;
    }
}

static int read_token(const char *path, struct sr_buf *ret_token, struct sr_err *err)
{
    struct stat info;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return sr_err_errno(err, SR_NOT_FOUND, errno, "token_file %s", path);
    }
    uint8_t *buffer = sr_buf_extend(ret_token, TOKEN_BYTES_MAX);
    ssize_t got = fstat(fd, &info) == 0 ? read(fd, buffer, TOKEN_BYTES_MAX) : -1;
    int failed = errno;
    close(fd);
    if (got < 0) {
        return sr_err_errno(err, SR_IO, failed, "read token_file %s", path);
    }
    if (sr_secret_file_is_exposed(&info)) {
        return sr_err_set(
            err, SR_KEY,
            "token_file %s: mode %04o allows access by other users; run: chmod 0600 %s", path,
            (unsigned)info.st_mode & 07777u, path);
    }
    ret_token->size = (size_t)got;
    trim(ret_token);
    return ret_token->size > 0 ? SR_OK : sr_err_set(err, SR_KEY, "token_file %s is empty", path);
}

int sr_join_check_token(const struct sr_config_join *join, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf token = {0};
    return join->token_file == NULL ? SR_OK : read_token(join->token_file, &token, err);
}

/* ---- The members to query ---- */

static void set_contact(struct contact *contact, const char *name, const char *address)
{
    (void)snprintf(contact->name, sizeof(contact->name), "%s", name);
    (void)snprintf(contact->address, sizeof(contact->address), "%s", address);
}

/* Returns the new or existing contact, or NULL if it is invalid or this node, or if none is free.
 */
static struct contact *add_contact(struct sr_joiner *joiner, const char *name, const char *address,
                                   bool is_caller)
{
    const struct sr_config *config = joiner->options.config;
    address = sr_config_peer_address(config, name, address);
    for (size_t i = 0; i < joiner->contact_count; i++) {
        struct contact *known = &joiner->contacts[i];
        if (strcmp(known->address, address) == 0 && strcmp(known->name, name) == 0) {
            return known;
        }
    }
    if (!sr_is_address(address) || (name[0] != 0 && !sr_is_name(name)) ||
        strcmp(name, config->name) == 0 || joiner->contact_count == CONTACTS_MAX) {
        return NULL;
    }
    struct contact *contact = &joiner->contacts[joiner->contact_count++];
    *contact = (struct contact){.is_caller = is_caller};
    set_contact(contact, name, address);
    return contact;
}

static void add_known_contacts(struct sr_joiner *joiner)
{
    const struct sr_config *config = joiner->options.config;
    const struct sr_config_join *join = config->cluster.join;
    SR_AUTO_PTR(sr_message_free) Strongroom__RepairPeersFile *file = NULL;
    if (joiner->repair.excludes_slots &&
        sr_repair_peers_read(config->data_dir, &file, &(struct sr_err){0}) == SR_OK) {
        for (size_t i = 0; i < file->n_peers && i < SR_MEMBERS_MAX; i++) {
            (void)add_contact(joiner, file->peers[i]->name, file->peers[i]->address, false);
        }
        return; /* the configuration can be years older */
    }
    for (unsigned i = 0; join != NULL && i < join->peers_count; i++) {
        (void)add_contact(joiner, "", join->peers[i], false);
    }
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        const struct sr_config_member *member = &config->cluster.members[i];
        (void)add_contact(joiner, member->name, member->peer_address, false);
    }
}

void sr_joiner_add_caller(struct sr_joiner *joiner, const char *name, const char *address)
{
    /* Current members call again, so dropping the callers of a full list loses only stale ones. */
    if (joiner->contact_count == CONTACTS_MAX) {
        while (joiner->contact_count > 0 && joiner->contacts[joiner->contact_count - 1].is_caller) {
            joiner->contact_count--;
        }
    }
    struct contact *contact = add_contact(joiner, name, address, true);
    if (contact != NULL) {
        contact->has_called = true;
    }
}

/* ---- One request ---- */

struct proofs {
    uint8_t signatures[SR_MASTER_KEYS_MAX][SR_SIGNATURE_BYTES];
    ProtobufCBinaryData list[SR_MASTER_KEYS_MAX];
};

/* During a rotation, the cluster may know any of the keys that the source provides. */
static int add_proofs(const struct sr_master_keys *keys, const struct sr_bulk *bulk,
                      struct proofs *space, Strongroom__RepairRequest *request, struct sr_err *err)
{
    uint8_t binding[SR_CHANNEL_BINDING_BYTES];
    SR_TRY(sr_bulk_channel_binding(bulk, binding, err));
    for (size_t i = 0; i < keys->count; i++) {
        SR_TRY(sr_repair_key_prove(keys->keys[i], (struct sr_bytes){binding, sizeof(binding)},
                                   space->signatures[i], err));
        space->list[i] = (ProtobufCBinaryData){SR_SIGNATURE_BYTES, space->signatures[i]};
    }
    request->proofs = space->list;
    request->n_proofs = keys->count;
    return SR_OK;
}

static int send_request(const struct sr_joiner *joiner, const struct contact *contact,
                        struct sr_bulk *bulk, struct sr_err *err)
{
    const struct sr_config_member *self = sr_config_self(joiner->options.config);
    Strongroom__JoinRequest request = STRONGROOM__JOIN_REQUEST__INIT;
    Strongroom__RepairRequest repair = joiner->repair;
    struct proofs proofs;
    if (joiner->master_keys != NULL) {
        SR_TRY(add_proofs(joiner->master_keys, bulk, &proofs, &repair, err));
    }
    repair.excludes_slots = repair.excludes_slots || contact->is_caller;
    request.name = self->name;
    request.zone = self->zone;
    request.region = sr_config_region(self);
    request.peer_address = self->peer_address;
    request.client_urls = self->client_urls;
    request.n_client_urls = self->client_urls_count;
    request.feature_level = joiner->options.config->cluster.max_feature_level;
    request.repair = &repair;
    if (!repair.excludes_slots) {
        request.token = (ProtobufCBinaryData){joiner->token.size, joiner->token.data};
    }
    Strongroom__Envelope envelope = SR_ENVELOPE(JOIN_REQUEST, join_request, &request);
    return sr_bulk_send(bulk, &envelope, (struct sr_bytes){NULL, 0}, err);
}

static void response_close(struct response *response)
{
    sr_message_free(SR_TAKE(response->reply));
}

static uint32_t names_of_sender(const struct sr_bulk *bulk, const Strongroom__JoinReply *reply)
{
    const Strongroom__Membership *membership = reply->membership;
    uint32_t names = 0;
    for (size_t i = 0; membership != NULL && i < membership->n_members && i < SR_MEMBERS_MAX; i++) {
        names |= sr_bulk_peer_is_member(bulk, membership->members[i]->name) ? UINT32_C(1) << i : 0;
    }
    return names;
}

/* Gets the response of @contact. The caller closes it. */
static int exchange(const struct sr_joiner *joiner, const struct contact *contact,
                    struct response *ret, struct sr_err *err)
{
    struct sr_bulk_options options = {.target_name = contact->name[0] != 0 ? contact->name : NULL,
                                      .address = contact->address,
                                      .purpose = STRONGROOM__HELLO__PURPOSE__JOIN,
                                      .feature_level =
                                          joiner->options.config->cluster.max_feature_level,
                                      .connect_ms = CONNECT_MS,
                                      .tls = &joiner->options.tls,
                                      .stop = joiner->options.stop};
    SR_AUTO_PTR(sr_bulk_close) struct sr_bulk *bulk = NULL;
    struct sr_frame frame;
    SR_TRY(sr_bulk_connect(&options, &bulk, err));
    SR_TRY(send_request(joiner, contact, bulk, err));
    SR_TRY(sr_bulk_receive(bulk, &frame, err));
    if (frame.envelope->message_case != STRONGROOM__ENVELOPE__MESSAGE_JOIN_REPLY) {
        return sr_err_set(err, SR_INVALID, "expected a join reply, but received message type %d",
                          (int)frame.envelope->message_case);
    }
    ret->reply = sr_message_copy(&frame.envelope->join_reply->base);
    ret->sender_names = names_of_sender(bulk, ret->reply);
    return SR_OK;
}

/* ---- Checking a reply ---- */

static bool is_repair(const Strongroom__JoinReply *reply)
{
    return sr_cluster_member(reply->membership, reply->member_id)->n_repairs > 0;
}

/* No client can read the repair key, and no proof reveals it. */
static bool has_own_repair_key(const struct sr_joiner *joiner, const Strongroom__JoinReply *reply)
{
    const Strongroom__MemberInfo *self = sr_cluster_member(reply->membership, reply->member_id);
    for (size_t i = 0; joiner->master_keys != NULL && i < joiner->master_keys->count; i++) {
        uint8_t key[SR_REPAIR_KEY_BYTES];
        if (sr_repair_key_derive(joiner->master_keys->keys[i], key, &(struct sr_err){0}) == SR_OK &&
            sr_bytes_equal(sr_bytes_from(self->repair_key), (struct sr_bytes){key, sizeof(key)})) {
            return true;
        }
    }
    return false;
}

static bool are_equal(const Strongroom__JoinReply *first, const Strongroom__JoinReply *second)
{
    SR_AUTO(sr_buf_close) struct sr_buf first_packed = {0};
    SR_AUTO(sr_buf_close) struct sr_buf second_packed = {0};
    sr_message_append(&first_packed, &first->base);
    sr_message_append(&second_packed, &second->base);
    return sr_bytes_equal(sr_buf_bytes(&first_packed), sr_buf_bytes(&second_packed));
}

/* Whether one of the members that @first lists sends the same reply, with a certificate that has
 * other names. A member that has applied the repair takes the request for a repeated one, and so
 * changes nothing. */
static bool is_confirmed(const struct sr_joiner *joiner, const struct response *first)
{
    const Strongroom__Membership *membership = first->reply->membership;
    for (size_t i = 0; first->sender_names != 0 && i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        if (member->id == first->reply->member_id || member->feature_level == 0 ||
            first->sender_names == UINT32_C(1) << i) {
            continue;
        }
        SR_AUTO(response_close) struct response second = {0};
        struct contact contact = {.is_caller = true};
        set_contact(
            &contact, member->name,
            sr_config_peer_address(joiner->options.config, member->name, member->peer_address));
        if (exchange(joiner, &contact, &second, &(struct sr_err){0}) == SR_OK &&
            are_equal(first->reply, second.reply) && first->sender_names != second.sender_names) {
            return true;
        }
    }
    return false;
}

static enum sr_join_outcome outcome_of(const struct sr_joiner *joiner,
                                       const struct contact *contact,
                                       const struct response *response, struct sr_err *reason)
{
    const Strongroom__JoinReply *reply = response->reply;
    if (reply->rejection[0] != '\0') {
        sr_err_set(reason, SR_REJECTED, "%s by the member: %.250s",
                   reply->retryable ? "deferred" : "rejected", reply->rejection);
        return reply->retryable ? SR_JOIN_DEFERRED : SR_JOIN_REJECTED;
    }
    if (sr_joined_check(reply, reason) != SR_OK) {
        return SR_JOIN_UNREACHABLE;
    }
    bool accepts_slot = !joiner->repair.excludes_slots && !contact->is_caller;
    bool is_other_cluster =
        joiner->repair.cluster_id != 0 &&
        joiner->repair.cluster_id != sr_repair_cluster_id(reply->membership, reply->cluster_id);
    if (is_other_cluster ||
        (is_repair(reply) ? !has_own_repair_key(joiner, reply) : !accepts_slot)) {
        sr_err_set(reason, SR_INVALID, "the reply is not from this node's cluster");
        return SR_JOIN_UNREACHABLE;
    }
    if (is_repair(reply) && !is_confirmed(joiner, response)) {
        sr_err_set(reason, SR_AGAIN, "no second member has confirmed the repair");
        return SR_JOIN_DEFERRED;
    }
    return SR_JOIN_ADMITTED;
}

/* ---- Acting on a reply ---- */

/* A volume that is mounted during the wait may have intact data, or a seal. */
static int check_directory(const struct sr_joiner *joiner, struct sr_err *err)
{
    const char *dir = joiner->options.config->data_dir;
    if (sr_file_verify_open(SR_PATH(dir, SR_FILE_LOCK), joiner->options.lock_fd, err) != SR_OK) {
        return sr_err_set(err, SR_INVALID, "data_dir %s was replaced: start the node again", dir);
    }
    return sr_repair_check_directory(dir, err);
}

static int store_identity(const struct sr_joiner *joiner, Strongroom__JoinReply *reply,
                          struct sr_err *err)
{
    const char *dir = joiner->options.config->data_dir;
    SR_TRY(check_directory(joiner, err));
    sr_membership_hide_repair_keys(reply->membership, 0); /* the file is not encrypted */
    SR_TRY(is_repair(reply) ? sr_repair_switch(dir, reply, err) : sr_joined_write(dir, reply, err));
    sr_log(SR_LOG_INFO, "join",
           is_repair(reply) ? "rejoined the cluster for a repair" : "joined the cluster",
           "cluster=%016" PRIx64 " member=%016" PRIx64, reply->cluster_id, reply->member_id);
    return SR_OK;
}

/* Like sr_joiner_attempt, for one member. */
static int query_member(struct sr_joiner *joiner, const struct contact *contact,
                        enum sr_join_outcome *ret, struct sr_err *reason, struct sr_err *err)
{
    const struct sr_config *config = joiner->options.config;
    SR_AUTO(response_close) struct response response = {0};
    int status = exchange(joiner, contact, &response, reason);
    if (response.reply != NULL && response.reply->needs_proof && joiner->master_keys == NULL) {
        struct sr_master_key_source source = sr_config_master_key(config);
        if (sr_master_keys_load(&source, joiner->options.stop, &joiner->master_keys, reason) !=
            SR_OK) {
            *ret = SR_JOIN_DEFERRED; /* a key service may be down for a moment */
            return SR_OK;
        }
        response_close(&response);
        status = exchange(joiner, contact, &response, reason);
    }
    if (response.reply == NULL) {
        *ret = status == SR_REJECTED ? SR_JOIN_REJECTED : SR_JOIN_UNREACHABLE;
        return SR_OK;
    }
    *ret = outcome_of(joiner, contact, &response, reason);
    status = *ret == SR_JOIN_ADMITTED ? store_identity(joiner, response.reply, err) : SR_OK;
    if (status == SR_NO_SPACE) { /* the same request gets the same identity again */
        *ret = SR_JOIN_DEFERRED;
        *reason = *err;
        return SR_OK;
    }
    return status;
}

/* ---- Public interface ---- */

/* A response can quote the other node, and goes into the log and a message to systemd. */
static void make_printable(char *text)
{
    for (char *c = text; *c != '\0'; c++) {
        if (*c < ' ') {
            *c = '?';
        }
    }
}

int sr_joiner_attempt(struct sr_joiner *joiner, enum sr_join_outcome *ret,
                      struct sr_err *ret_reason, struct sr_err *err)
{
    size_t count = joiner->contact_count;
    bool has_reason = false;
    SR_TRY(check_directory(joiner, err));
    joiner->repair.free_bytes = sr_repair_free_bytes(joiner->options.config->data_dir);
    *ret = SR_JOIN_UNREACHABLE;
    sr_err_set(ret_reason, SR_NOT_FOUND, "no other member is known");
    /* The first pass queries those that have called. Each of the others may be long gone, and take
     * a timeout. */
    for (size_t i = 0; i < 2 * count && *ret != SR_JOIN_ADMITTED && !*joiner->options.stop; i++) {
        const struct contact *contact = &joiner->contacts[i < count ? i : i - count];
        enum sr_join_outcome outcome = SR_JOIN_UNREACHABLE;
        struct sr_err reason = {0};
        if (contact->has_called != (i < count)) {
            continue;
        }
        SR_TRY(query_member(joiner, contact, &outcome, &reason, err));
        /* A caller may be no member, so it must not make this node give up. */
        outcome = contact->is_caller && outcome == SR_JOIN_REJECTED ? SR_JOIN_UNREACHABLE : outcome;
        if (!has_reason || outcome > *ret) {
            has_reason = true;
            *ret = outcome;
            sr_err_set(ret_reason, SR_REJECTED, "request to %s: %s", contact->address, reason.text);
        }
    }
    /* Unless a member holds out a repair, the missing token is a mistake that the operator must
     * see. */
    if (joiner->missing_token.status != SR_OK && *ret <= SR_JOIN_REJECTED) {
        *ret = SR_JOIN_REJECTED;
        (void)sr_err_prefix(ret_reason, "%s", joiner->missing_token.text);
    }
    make_printable(ret_reason->text);
    return SR_OK;
}

static void describe_data(struct sr_joiner *joiner)
{
    Strongroom__RepairRequest *repair = &joiner->repair;
    const char *dir = joiner->options.config->data_dir;
    strongroom__repair_request__init(repair);
    repair->nonce = joiner->options.nonce;
    repair->excludes_slots = joiner->options.cause != STRONGROOM__REPAIR__CAUSE__UNKNOWN;
    repair->cause = repair->excludes_slots && sr_repair_has_database(dir)
                        ? joiner->options.cause
                        : STRONGROOM__REPAIR__CAUSE__EMPTY;
    SR_AUTO(sr_datadir_close) struct sr_datadir data = {.lock_fd = -1};
    struct sr_err err = {0};
    (void)snprintf(data.path, sizeof(data.path), "%s", dir);
    if (sr_datadir_identity(dir, &data.cluster_id, &data.member_id, &err) == SR_OK) {
        repair->member_id = data.member_id;
        /* A promoted cluster rejects the original ID, which is the safe result if the lineage is
         * unreadable. */
        repair->cluster_id = sr_datadir_read_lineage(&data, &err) == SR_OK ? data.current_cluster_id
                                                                           : data.cluster_id;
    }
}

int sr_joiner_new(const struct sr_joiner_options *options, struct sr_joiner **ret,
                  struct sr_err *err)
{
    const struct sr_config_join *join = options->config->cluster.join;
    SR_AUTO_PTR(sr_joiner_free) struct sr_joiner *joiner = sr_zalloc(sizeof(*joiner));
    joiner->options = *options;
    describe_data(joiner);
    add_known_contacts(joiner);
    if (!joiner->repair.excludes_slots && join != NULL && join->token_file != NULL) {
        /* Operators delete a token once it is used, and a repair needs none. */
        int status = read_token(join->token_file, &joiner->token, &joiner->missing_token);
        if (status != SR_OK && status != SR_NOT_FOUND) {
            *err = joiner->missing_token;
            return status;
        }
    }
    *ret = SR_TAKE(joiner);
    return SR_OK;
}

void sr_joiner_free(struct sr_joiner *joiner)
{
    if (joiner == NULL) {
        return;
    }
    sr_buf_wipe(&joiner->token);
    sr_master_keys_free(joiner->master_keys);
    sr_free(joiner);
}

int sr_join_load(struct sr_config *config, struct sr_err *err)
{
    SR_AUTO_PTR(sr_message_free) Strongroom__JoinReply *joined = NULL;
    int status = sr_joined_read(config->data_dir, &joined, err);
    if (status != SR_NOT_FOUND) {
        SR_TRY(status);
        sr_rejoin_remove(config);
        return sr_joined_apply(config, joined, err);
    }
    if (sr_dir_may_have(config->data_dir, SR_FILE_FORMAT)) {
        return SR_OK;
    }
    SR_TRY(sr_rejoin_load(config, err));
    return config->cluster.join != NULL ? SR_AGAIN : SR_OK;
}
