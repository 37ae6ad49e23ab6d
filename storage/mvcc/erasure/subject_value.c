/* SPDX-License-Identifier: Apache-2.0
 *
 * Decrypts and decompresses values through a view.
 */
#include "storage/mvcc/erasure/subject_value.h"

#include <string.h>

#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/store_internal.h"

struct sr_subjects *sr_store_subjects(const struct sr_store *store)
{
    return store->subjects;
}

struct sr_subject_cipher *sr_view_cipher(struct sr_view *view)
{
    if (view->cipher == NULL) {
        view->cipher = sr_subject_cipher_new(view->store->subjects);
    }
    if (view != view->store->writer) {
        sr_subject_cipher_as_of(view->cipher, view->state.subjects.epoch);
    }
    return view->cipher;
}

/* Counts a value that a faulty member wrote, and hides it from apply. */
static int check_decoded(struct sr_view *view, int status)
{
    if (status != SR_KEY) {
        return status;
    }
    sr_count(&view->store->metrics.subject_decrypt_failures, 1);
    return view == view->store->writer ? SR_NOT_FOUND : status;
}

bool sr_view_is_erased(struct sr_view *view, struct sr_bytes key, struct sr_bytes ciphertext)
{
    struct sr_subject subject = sr_subject_of(sr_view_cipher(view), key, ciphertext);
    uint32_t as_of = view->guard != NULL ? view->state.subjects.epoch : UINT32_MAX;
    uint32_t epoch = sr_subjects_erased_in(view->store->subjects, &subject, as_of);
    if (view->guard != NULL && epoch > view->guard->key_epoch) {
        view->guard->is_disturbed = true;
    }
    return epoch != 0;
}

int sr_view_decrypt(struct sr_view *view, struct sr_bytes key, struct sr_buf *value,
                    struct sr_err *err)
{
    int status =
        sr_subject_decrypt(sr_view_cipher(view), key, sr_buf_bytes(value), value->data, err);
    if (status == SR_NOT_FOUND) {
        (void)sr_view_is_erased(view, key, sr_buf_bytes(value));
    }
    value->size = status == SR_OK ? value->size - SR_SUBJECT_OVERHEAD_BYTES : 0;
    return check_decoded(view, status);
}

int sr_view_decompress(struct sr_view *view, const struct sr_version *version,
                       struct sr_bytes frame, struct sr_buf *out, struct sr_err *err)
{
    /* What apply sees must not depend on when this member last published. */
    const struct sr_system_record *record =
        view == view->store->writer ? view->store->system_records[SR_SYSTEM_DICTIONARIES]
                                    : view->dictionaries;
    return check_decoded(view, sr_decompress(&view->decompressor,
                                             record != NULL ? record->dictionaries : NULL, frame,
                                             version->plain_size, out, err));
}

static int read_decrypted(struct sr_view *view, struct sr_bytes key,
                          const struct sr_version *version, struct sr_buf *value,
                          struct sr_err *err)
{
    SR_TRY(sr_view_value(view, key, version, value, err));
    return version->encrypted ? sr_view_decrypt(view, key, value, err) : SR_OK;
}

int sr_view_plain_value(struct sr_view *view, struct sr_bytes key, const struct sr_version *version,
                        struct sr_buf *value, struct sr_err *err)
{
    if (version->plain_size == 0) {
        return read_decrypted(view, key, version, value, err);
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf frame = {0};
    SR_TRY(read_decrypted(view, key, version, &frame, err));
    return sr_view_decompress(view, version, sr_buf_bytes(&frame), value, err);
}

int sr_view_response_value(struct sr_view *view, struct sr_bytes key,
                           const struct sr_version *version, struct sr_buf *value,
                           struct sr_err *err)
{
    struct sr_buf *subjects = view->response_subjects;
    if (subjects == NULL || !version->encrypted) {
        return read_decrypted(view, key, version, value, err);
    }
    SR_TRY(sr_view_value(view, key, version, value, err));
    struct sr_subject subject = sr_subject_of(sr_view_cipher(view), key, sr_buf_bytes(value));
    SR_TRY(sr_view_decrypt(view, key, value, err));
    if (subjects->size == 0 ||
        memcmp(subjects->data + subjects->size - sizeof(subject), &subject, sizeof(subject)) != 0) {
        sr_buf_append(subjects, &subject, sizeof(subject));
    }
    return SR_OK;
}

/* Whether a subject that @key may have was ever erased. */
static bool may_be_erased(struct sr_view *view, struct sr_bytes key)
{
    for (size_t size = 1; view->state.subjects.epoch > 1 && size <= key.size; size++) {
        if (key.data[size - 1] != '/') {
            continue;
        }
        struct sr_subject subject =
            sr_subject_named(sr_view_cipher(view), (struct sr_bytes){key.data, size});
        if (sr_subjects_find(view->store->subjects, &subject, NULL) == SR_SUBJECT_ERASED) {
            return true;
        }
    }
    return false;
}

int sr_view_check_erased(struct sr_view *view, struct sr_bytes key,
                         const struct sr_version *version, int64_t revision, struct sr_work *work,
                         struct sr_err *err)
{
    if (!version->encrypted || revision >= view->state.revision || !may_be_erased(view, key)) {
        return SR_OK; /* an erasure deletes the live versions */
    }
    sr_work_spend_value(work, version);
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    SR_TRY(sr_view_value(view, key, version, &value, err));
    if (sr_view_is_erased(view, key, sr_buf_bytes(&value))) {
        return SR_NOT_FOUND;
    }
    return SR_OK;
}
