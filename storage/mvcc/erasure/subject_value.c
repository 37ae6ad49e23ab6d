/* SPDX-License-Identifier: Apache-2.0
 *
 * Decrypts and decompresses values through a view.
 *
 * A subject is a person whose records share a key prefix, which ends with a slash, and an
 * encryption key. An erasure deletes the live records, starts a new epoch of the table of keys,
 * and destroys the key. Older versions stay stored, and must then appear absent.
 *
 * The table of keys is shared, and can be ahead of a reader's view. A read that spans several
 * views has a guard (hidden.h). If it omits a record that was erased after its start, the guard
 * is marked as disturbed, so that the read does not succeed with part of a subject. The writer's
 * view is that of apply, whose results must be the same on all members.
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
    /* A reader ignores erasures after its view for as long as their keys exist, or records would
     * disappear in the middle of its read. Views are reused, so the epoch is set each time. Apply
     * always uses the current table. */
    if (view != view->store->writer) {
        sr_subject_cipher_as_of(view->cipher, view->state.subjects.epoch);
    }
    return view->cipher;
}

/* SR_KEY means that a value cannot be decrypted or decompressed, because a faulty member wrote it.
 * A reader gets that error, which fails only its request. Apply treats the value as erased. All
 * members have the same bytes, so an error in apply would stop them all, and again after each
 * restart. */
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
    /* A guarded read ignores erasures after its view while their keys still exist, as its
     * decryption does. Any other caller sees every erasure. */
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
        /* This is called only for its effect on the guard. */
        (void)sr_view_is_erased(view, key, sr_buf_bytes(value));
    }
    /* After a failure, the buffer has no valid plaintext, so it is emptied. */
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
    /* A plain size of 0 means that the value is not compressed. Otherwise it is decrypted first,
     * because it was compressed before its encryption. */
    if (version->plain_size == 0) {
        return read_decrypted(view, key, version, value, err);
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf frame = {0};
    SR_TRY(read_decrypted(view, key, version, &frame, err));
    return sr_view_decompress(view, version, sr_buf_bytes(&frame), value, err);
}

/* Unlike sr_view_plain_value, this leaves the value compressed. The caller decompresses it directly
 * into the response, which saves a copy. */
int sr_view_response_value(struct sr_view *view, struct sr_bytes key,
                           const struct sr_version *version, struct sr_buf *value,
                           struct sr_err *err)
{
    /* Apply sets this list if it stores the response for retries. The stored response must not
     * outlive the erasure of any subject in it. */
    struct sr_buf *subjects = view->response_subjects;
    if (subjects == NULL || !version->encrypted) {
        return read_decrypted(view, key, version, value, err);
    }
    SR_TRY(sr_view_value(view, key, version, value, err));
    /* The subject is derived from the ciphertext, which the decryption overwrites. */
    struct sr_subject subject = sr_subject_of(sr_view_cipher(view), key, sr_buf_bytes(value));
    SR_TRY(sr_view_decrypt(view, key, value, err));
    /* The keys of a subject are adjacent, so comparing with the last one avoids most duplicates. */
    if (subjects->size == 0 ||
        memcmp(subjects->data + subjects->size - sizeof(subject), &subject, sizeof(subject)) != 0) {
        sr_buf_append(subjects, &subject, sizeof(subject));
    }
    return SR_OK;
}

/* Whether a subject that @key may have was ever erased. This tries each prefix that ends with a
 * slash, which spares a count from reading every value. No erasure has happened in epoch 1. */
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

/* This is for reads that return only keys or counts, which would not notice an erasure by
 * decrypting. */
int sr_view_check_erased(struct sr_view *view, struct sr_bytes key,
                         const struct sr_version *version, int64_t revision, struct sr_work *work,
                         struct sr_err *err)
{
    /* An erasure deletes the subject's live records. So a version that is live at the view's own
     * revision is not erased in that view, and only reads of the past need the check. */
    if (!version->encrypted || revision >= view->state.revision || !may_be_erased(view, key)) {
        return SR_OK;
    }
    /* A subject can get a new key after an erasure. Only the ciphertext shows which one this
     * version needs. */
    sr_work_spend_value(work, version);
    /* The value is never decrypted here, so the buffer needs no wiping. */
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    SR_TRY(sr_view_value(view, key, version, &value, err));
    if (sr_view_is_erased(view, key, sr_buf_bytes(&value))) {
        return SR_NOT_FOUND;
    }
    return SR_OK;
}
