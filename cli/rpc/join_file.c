/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds and parses join files. A new one passes through the same validation as one that is read.
 */
#include "cli/rpc/join_file.h"

#include <stdlib.h>
#include <string.h>

#include "base/json/object.h"
#include "cli/util/newfile.h"
#include "cli/util/text.h"
#include "proto/member.h"

static uint64_t id_of(const json_t *json)
{
    int64_t id = 0;
    return json_is_string(json) && text_to_id(json_string_value(json), &id) ? (uint64_t)id : 0;
}

/* Fills in the other fields from file->json. */
static bool parse(struct join_file *file)
{
    json_t *peers = NULL;
    if (json_unpack(file->json, "{ss ss so}", "name", &file->name, "token", &file->token, "peers",
                    &peers) != 0 ||
        file->token[0] == 0 || json_array_size(peers) > SR_MEMBERS_MAX) {
        return false;
    }
    file->epoch = (uint64_t)json_integer_value(json_object_get(file->json, "epoch"));
    file->cluster_id = id_of(json_object_get(file->json, "cluster_id"));
    file->peer_count = json_array_size(peers);
    for (size_t i = 0; i < file->peer_count; i++) {
        file->peers[i] = json_string_value(json_array_get(peers, i));
        if (file->peers[i] == NULL || !sr_is_address(file->peers[i])) {
            return false;
        }
    }
    return file->peer_count > 0;
}

int join_file_make(const Members *members, const Strongroom__V1__MemberAddResponse *added,
                   struct join_file *ret, struct sr_err *err)
{
    json_t *peers = json_array();
    json_t *predecessors = json_array();
    for (size_t i = 0; i < members->n_members; i++) {
        const Member *member = members->members[i];
        /* A member that has never started cannot serve a join. */
        if (member->started && strcmp(member->name, added->member->name) != 0) {
            json_array_append_new(peers, json_string(member->peer_address));
        }
    }
    for (size_t i = 0; i < members->n_predecessors; i++) {
        json_array_append_new(predecessors, sr_json_id(members->predecessors[i]));
    }
    ret->json =
        json_pack("{ss sI ss so so so}", "name", added->member->name, "epoch",
                  (json_int_t)members->epoch, "token", added->token, "peers", peers, "cluster_id",
                  sr_json_id(members->header != NULL ? members->header->cluster_id : 0),
                  "predecessors", predecessors);
    return parse(ret) ? SR_OK
                      : sr_err_set(err, SR_INVALID, "the responses have no token or no members");
}

bool join_file_has_predecessor(const struct join_file *file, uint64_t cluster_id)
{
    const json_t *predecessors = json_object_get(file->json, "predecessors");
    for (size_t i = 0; i < json_array_size(predecessors); i++) {
        if (id_of(json_array_get(predecessors, i)) == cluster_id) {
            return true;
        }
    }
    return false;
}

int join_file_write(const struct join_file *file, const char *path, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf text = {0};
    size_t size = json_dumpb(file->json, NULL, 0, 0);
    (void)json_dumpb(file->json, (char *)sr_buf_extend(&text, size), size, 0);
    sr_buf_append(&text, "\n", 1);
    return sr_newfile_write(path, 0600, text.data, text.size, err);
}

int join_file_read(const char *path, struct join_file *ret, struct sr_err *err)
{
    json_error_t error;
    ret->json = json_load_file(path, JSON_REJECT_DUPLICATES, &error);
    if (ret->json == NULL && json_error_code(&error) == json_error_cannot_open_file) {
        return sr_err_set(err, SR_INVALID, "%s", error.text);
    }
    /* The text of a syntax error quotes the file, which may be a bare token. */
    return parse(ret) ? SR_OK : sr_err_set(err, SR_INVALID, "%s is not a join file", path);
}

void join_file_close(struct join_file *file)
{
    json_decref(file->json);
}
