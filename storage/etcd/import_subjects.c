/* SPDX-License-Identifier: Apache-2.0
 *
 * Produces what a restore reads from a target: an erasure record and an epoch key. Staging then
 * decrypts each value once, and stores the key of each subject
 * (storage/backup/restore/staging_subjects.c).
 */
#include "storage/etcd/import_subjects.h"

#include "base/check.h"
#include "base/secret.h"
#include "proto/limits.h"
#include "proto/subject.h"
#include "proto/subjects.pb-c.h"
#include "storage/encryption/aead.h"

static void pack_erasure_state(const struct sr_import *import, struct sr_buf *out)
{
    Strongroom__ErasureState state = STRONGROOM__ERASURE_STATE__INIT;
    Strongroom__SubjectPattern patterns[SR_SUBJECT_PATTERNS_MAX];
    Strongroom__SubjectPattern *list[SR_SUBJECT_PATTERNS_MAX];
    sr_check(import->pattern_count <= SR_SUBJECT_PATTERNS_MAX);
    state.epoch = 1;
    state.key_epoch = 1;
    state.cluster_id = import->staged.writer.cluster_id;
    sr_random_bytes(&state.lineage, sizeof(state.lineage));
    for (size_t i = 0; i < import->pattern_count; i++) {
        strongroom__subject_pattern__init(&patterns[i]);
        patterns[i].text = import->patterns[i];
        patterns[i].key_epoch = state.key_epoch;
        list[i] = &patterns[i];
    }
    state.patterns = list;
    state.n_patterns = import->pattern_count;
    size_t size = strongroom__erasure_state__get_packed_size(&state);
    sr_buf_append_u32(out, (uint32_t)size);
    strongroom__erasure_state__pack(&state, sr_buf_extend(out, size));
}

int etcd_subjects_open(struct etcd_subjects *subjects, const struct sr_import *import,
                       struct sr_err *err)
{
    uint8_t random[SR_KEY_BYTES];
    subjects->import = import;
    if (import->pattern_count == 0) {
        return SR_OK;
    }
    subjects->table = sr_subjects_new();
    sr_random_bytes(random, sizeof(random));
    sr_subjects_advance(subjects->table, random);
    sr_secret_wipe(random, sizeof(random));
    subjects->cipher = sr_subject_cipher_new(subjects->table);
    pack_erasure_state(import, &subjects->keys);
    return sr_subjects_pack(subjects->table, sr_subjects_point(subjects->table), 0, &subjects->keys,
                            err);
}

void etcd_subjects_encrypt(struct etcd_subjects *subjects, struct sr_snapshot_version *version)
{
    size_t subject_size = 0;
    for (size_t i = 0; subject_size == 0 && i < subjects->import->pattern_count; i++) {
        subject_size = sr_subject_size(subjects->import->patterns[i], version->key);
    }
    if (subject_size == 0) {
        return;
    }
    size_t size = version->value.size + SR_SUBJECT_OVERHEAD_BYTES;
    sr_buf_clear(&subjects->value);
    (void)sr_subject_encrypt(subjects->cipher, version->key, subject_size, version->value,
                             sr_buf_extend(&subjects->value, size));
    version->value = (struct sr_bytes){subjects->value.data, size};
    version->version.value_size = (uint32_t)size;
    version->version.encrypted = true;
}

void etcd_subjects_close(struct etcd_subjects *subjects)
{
    sr_subject_cipher_free(subjects->cipher);
    sr_subjects_free(subjects->table);
    sr_buf_wipe(&subjects->keys);
    sr_buf_close(&subjects->value);
}
