/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the client side of joining. The node tries each member in sequence, repeatedly, until
 * one accepts it or all keep rejecting it.
 */
#include "node/cluster/join.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/secret.h"
#include "node/cluster/rejoin.h"
#include "node/datadir/joined.h"
#include "node/peer/bulk.h"
#include "node/peer/frame.h"
#include "proto/file_names.h"
#include "proto/message.h"

#define TOKEN_BYTES_MAX 256
#define PAUSE_MS        1000
#define REJECTIONS_MAX  6 /* consecutive */

static const atomic_bool never_stop; /* no stop flag: a signal may terminate the process */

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

/* ---- Join requests ---- */

static int exchange(struct sr_bulk *bulk, const struct sr_config *config,
                    const struct sr_buf *token, Strongroom__JoinReply **ret, struct sr_err *err)
{
    const struct sr_config_member *self = sr_config_self(config);
    Strongroom__JoinRequest request = STRONGROOM__JOIN_REQUEST__INIT;
    struct sr_frame frame;
    request.name = self->name;
    request.zone = self->zone;
    request.region = sr_config_region(self);
    request.peer_address = self->peer_address;
    request.client_urls = self->client_urls;
    request.n_client_urls = self->client_urls_count;
    request.token = (ProtobufCBinaryData){token->size, token->data};
    request.feature_level = config->cluster.max_feature_level;
    Strongroom__Envelope envelope = SR_ENVELOPE(JOIN_REQUEST, join_request, &request);
    SR_TRY(sr_bulk_send(bulk, &envelope, (struct sr_bytes){NULL, 0}, err));
    SR_TRY(sr_bulk_receive(bulk, &frame, err));
    if (frame.envelope->message_case != STRONGROOM__ENVELOPE__MESSAGE_JOIN_REPLY) {
        return sr_err_set(err, SR_INVALID, "expected a join reply, but received message type %d",
                          (int)frame.envelope->message_case);
    }
    const Strongroom__JoinReply *reply = frame.envelope->join_reply;
    if (reply->rejection[0] != '\0') {
        return sr_err_set(err, reply->retryable ? SR_AGAIN : SR_REJECTED,
                          "rejected by the member: %.250s", reply->rejection);
    }
    /* Copy the reply out of the frame's memory. */
    Strongroom__JoinReply *joined = sr_message_copy(&reply->base);
    int status = sr_joined_check(joined, err);
    if (status != SR_OK) {
        sr_message_free(joined);
        return status;
    }
    *ret = joined;
    return SR_OK;
}

static void log_joined(const Strongroom__JoinReply *joined)
{
    sr_log(SR_LOG_INFO, "join", "joined the cluster", "cluster=%016" PRIx64 " member=%016" PRIx64,
           joined->cluster_id, joined->member_id);
}

static int join_via_member(const struct sr_config *config, const char *address,
                           const struct sr_buf *token, Strongroom__JoinReply **ret,
                           struct sr_err *err)
{
    const struct sr_tls_files tls = {.certificate = config->peer.tls.certificate,
                                     .private_key = config->peer.tls.private_key,
                                     .ca = config->peer.tls.ca,
                                     .crl = config->peer.tls.crl,
                                     .crl_warns = config->peer.tls.crl_warns};
    struct sr_bulk_options options = {.address = address,
                                      .purpose = STRONGROOM__HELLO__PURPOSE__JOIN,
                                      .feature_level = config->cluster.max_feature_level,
                                      .tls = &tls,
                                      .stop = &never_stop};
    SR_AUTO_PTR(sr_bulk_close) struct sr_bulk *bulk = NULL;
    SR_TRY_PREFIX(sr_bulk_connect(&options, &bulk, err), err, "request to %s", address);
    SR_TRY_PREFIX(exchange(bulk, config, token, ret, err), err, "request to %s", address);
    return SR_OK;
}

/* Tries all members until one accepts. A single rejection is not final, because a lagging member
 * may not know the new member slot yet. Fails after REJECTIONS_MAX rounds in which every reachable
 * member rejected the request. */
static int join_with_retries(const struct sr_config *config, const struct sr_buf *token,
                             Strongroom__JoinReply **ret, struct sr_err *err)
{
    const struct sr_config_join *join = config->cluster.join;
    char logged[SR_ERR_TEXT_MAX] = "";
    for (unsigned rejections = 0;;) {
        bool is_retryable = false;
        bool is_rejected = false;
        struct sr_err rejection = {0};
        for (unsigned i = 0; i < join->peers_count; i++) {
            int status = join_via_member(config, join->peers[i], token, ret, err);
            if (status == SR_OK) {
                return SR_OK;
            }
            if (status == SR_REJECTED) {
                is_rejected = true;
                rejection = *err;
            }
            is_retryable = is_retryable || status == SR_AGAIN || status == SR_LIMIT;
            if (strcmp(logged, err->text) != 0) {
                memcpy(logged, err->text, sizeof(logged));
                sr_log(SR_LOG_WARN, "join", "failed to join the cluster; retrying", "reason=\"%s\"",
                       err->text);
            }
        }
        rejections = is_rejected && !is_retryable ? rejections + 1 : 0;
        if (rejections == REJECTIONS_MAX) {
            *err = rejection;
            return SR_REJECTED;
        }
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
}

/* ---- Public interface ---- */

static int join_now(struct sr_config *config, Strongroom__JoinReply **ret, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf token = {0};
    if (config->cluster.join->token_file != NULL) {
        SR_TRY_PREFIX(read_token(config->cluster.join->token_file, &token, err), err, "join");
    }
    SR_TRY_PREFIX(join_with_retries(config, &token, ret, err), err, "join");
    SR_TRY_PREFIX(sr_joined_write(config->data_dir, *ret, err), err, "join");
    return SR_OK;
}

static int request_reserved(const struct sr_config *config, struct sr_bulk_options *member,
                            Strongroom__JoinReply **joined, struct sr_err *err)
{
    SR_AUTO_PTR(sr_bulk_close) struct sr_bulk *bulk = NULL;
    SR_TRY(sr_bulk_connect(member, &bulk, err));
    return exchange(bulk, config, &(struct sr_buf){0}, joined, err);
}

int sr_join_reserved(const struct sr_config *config, struct sr_bulk_options member,
                     struct sr_err *err)
{
    Strongroom__JoinReply *joined = NULL;
    member.purpose = STRONGROOM__HELLO__PURPOSE__JOIN;
    int status = request_reserved(config, &member, &joined, err);
    if (status != SR_OK) {
        return status == SR_REJECTED ? SR_REJECTED : SR_AGAIN;
    }
    status = sr_joined_write(config->data_dir, joined, err);
    if (status == SR_OK) {
        log_joined(joined);
    }
    sr_message_free(joined);
    return status;
}

int sr_join(struct sr_config *config, struct sr_err *err)
{
    SR_AUTO_PTR(sr_message_free) Strongroom__JoinReply *joined = NULL;
    int status = sr_joined_read(config->data_dir, &joined, err);
    if (status == SR_NOT_FOUND && sr_file_exists(config->data_dir, SR_FILE_FORMAT)) {
        return SR_OK;
    }
    if (status == SR_NOT_FOUND) {
        int left = sr_rejoin_load(config, err);
        if (left != SR_OK || config->cluster.join == NULL) {
            return left;
        }
    }
    if (status == SR_NOT_FOUND) {
        SR_TRY(join_now(config, &joined, err));
        log_joined(joined);
    } else {
        SR_TRY(status);
    }
    sr_rejoin_remove(config);
    return sr_joined_apply(config, joined, err);
}
