/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes DIR/bootstrap, and derives the ID of a new cluster (decision 0069).
 *
 * Before their first start, the initial members exchange their incarnations, which are random
 * numbers that identify their data directories. The file keeps that exchange valid across a
 * restart. The cluster ID is a hash that includes all incarnations, so every member computes the
 * same one. With the configuration alone, nodes that had lost their disks could start an empty
 * cluster under the ID of the one that has the data.
 */
#include "node/datadir/bootstrap_file.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/file.h"
#include "node/datadir/message_file.h"

uint64_t sr_bootstrap_cluster_id(uint64_t config_id, const struct sr_incarnations *initial)
{
    uint8_t input[8 * (1 + SR_MEMBERS_MAX)];
    uint8_t digest[32];
    sr_put_u64(input, config_id);
    sr_check(initial->count <= SR_MEMBERS_MAX);
    size_t size = 8;
    for (size_t i = 0; i < initial->count; i++, size += 8) {
        sr_put_u64(input + size, initial->values[i]);
    }
    sr_check(EVP_Digest(input, size, digest, NULL, EVP_sha256(), NULL) == 1);
    /* The ID 0 means that there is no cluster. */
    return sr_get_u64(digest) != 0 ? sr_get_u64(digest) : 1;
}

static bool is_valid(const ProtobufCMessage *message)
{
    const Strongroom__BootstrapFile *file = (const Strongroom__BootstrapFile *)message;
    /* An incarnation of 0 means an unknown one, and the list is copied into a fixed array. */
    return file->incarnation != 0 && file->n_initial <= SR_MEMBERS_MAX;
}

int sr_bootstrap_file_read(const char *dir, struct sr_bootstrap_state *ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_message_free) Strongroom__BootstrapFile *file = NULL;
    SR_TRY(sr_message_file_read(dir, SR_FILE_BOOTSTRAP, &strongroom__bootstrap_file__descriptor,
                                is_valid, &file, err));
    *ret = (struct sr_bootstrap_state){.incarnation = file->incarnation,
                                       .cluster_id = file->cluster_id,
                                       .initial.count = file->n_initial};
    for (size_t i = 0; i < file->n_initial; i++) {
        ret->initial.values[i] = file->initial[i];
    }
    return SR_OK;
}

int sr_bootstrap_file_write(const char *dir, const struct sr_bootstrap_state *state,
                            struct sr_err *err)
{
    sr_check(state->initial.count <= SR_MEMBERS_MAX);
    Strongroom__BootstrapFile file = STRONGROOM__BOOTSTRAP_FILE__INIT;
    file.incarnation = state->incarnation;
    file.cluster_id = state->cluster_id;
    file.initial = sr_unconst(state->initial.values);
    file.n_initial = state->initial.count;
    return sr_message_file_write(dir, SR_FILE_BOOTSTRAP, &file.base, err);
}

static int remove_durably(const char *dir, const char *name, struct sr_err *err)
{
    const char *path = SR_PATH(dir, name);
    if (access(path, F_OK) != 0 && errno == ENOENT) {
        return SR_OK;
    }
    return unlink(path) == 0 ? sr_file_sync_dir(dir, err)
                             : sr_err_errno(err, SR_IO, errno, "remove %s", path);
}

int sr_bootstrap_file_remove(const char *dir, struct sr_err *err)
{
    /* With the permission, a directory that has lost its data could create another cluster. With
     * the bootstrap file, it could be initialized again under the same incarnation, and its peers
     * would not notice. */
    SR_TRY(remove_durably(dir, SR_FILE_BOOTSTRAP_PERMISSION, err));
    return remove_durably(dir, SR_FILE_BOOTSTRAP, err);
}
