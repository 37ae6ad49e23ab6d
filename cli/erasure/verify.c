/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom erase verify`, which checks a certificate without a cluster
 * (docs/formats/erasure-certificate.md). It prints only what the signature covers. The other fields
 * of the file are for people, and anyone could have edited them.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 8.
 */
#include <inttypes.h>
#include <string.h>

#include "base/base64.h"
#include "base/file.h"
#include "base/hex.h"
#include "cli/erasure/certificate.h"
#include "cli/erasure/erase_print.h"
#include "cli/erasure/erase_record.h"
#include "proto/message.h"
#include "proto/shared.h"
#include "storage/erasure/certificate.h"
#include "storage/erasure/subject_table.h"

#define FILE_BYTES_MAX ((size_t)1 << 20)

/* The parts of a file. */
struct certificate_file {
    struct sr_buf subject, record, signature;
};

static void certificate_file_close(struct certificate_file *file)
{
    sr_buf_close(&file->subject);
    sr_buf_close(&file->record);
    sr_buf_close(&file->signature);
}

static bool decode(const json_t *object, const char *field, struct sr_buf *out)
{
    const char *text = json_string_value(json_object_get(object, field));
    return text != NULL && sr_base64_decode_standard(sr_bytes_of(text), out);
}

static int read_file(const char *path, struct certificate_file *ret, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    SR_TRY(sr_file_read(path, FILE_BYTES_MAX, &text, err));
    json_auto_t *object = json_loadb((const char *)text.data, text.size,
                                     JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL);
    const json_t *parts = json_object_get(object, "certificate");
    if (!decode(parts, "record", &ret->record) || !decode(parts, "signature", &ret->signature)) {
        return sr_err_set(
            err, SR_INVALID,
            "%s is not the JSON output of `strongroom erase certificate` for a signed erasure",
            path);
    }
    return text_from_json(object, "subject", &ret->subject, err);
}

static bool is_about(const Strongroom__ErasureRecord *record, struct sr_bytes subject)
{
    uint8_t digest[SR_SHA256_BYTES];
    return sr_sha256(subject, digest, NULL) == SR_OK &&
           sr_bytes_equal(sr_bytes_from(record->subject_id),
                          (struct sr_bytes){digest, SR_SUBJECT_ID_BYTES});
}

static void print_verified(const struct certificate_file *file,
                           const Strongroom__ErasureRecord *record)
{
    if (output_is_json()) {
        output_object(text_to_json(erase_record_json(record), "subject", text_of(&file->subject)));
        return;
    }
    erase_print_escaped(stdout, "verified: the erasure of ", text_of(&file->subject));
    putchar('\n');
    erase_record_print(stdout, record);
    printf("  records:   %" PRIu64 "\n", record->records);
    for (size_t i = 0; i < record->n_holders; i++) {
        erase_print_escaped(stdout, "  key holder: ", strongroom_text(record->holders[i]->kind));
        erase_print_escaped(stdout, " ", strongroom_text(record->holders[i]->name));
        putchar('\n');
    }
    if (record->has_copies) {
        puts("  backups may have values that are older than the subject's pattern, until they "
             "expire");
    }
}

int erase_verify(struct command_context *ctx)
{
    uint8_t key[SR_CURVE_KEY_BYTES];
    const char *hex = option_text(ctx, "--signer", "");
    if (strlen(hex) != 2 * sizeof(key) || !sr_hex_parse(hex, sizeof(key), key)) {
        return command_usage(
            ctx, "--signer must be the 64 digits that `strongroom erase status` prints");
    }
    SR_AUTO(certificate_file_close) struct certificate_file file = {0};
    if (read_file(ctx->args[0], &file, &ctx->err) != SR_OK) {
        return command_usage(ctx, "%s", ctx->err.text);
    }
    /* The key in the file is not used, because a forger would have replaced that too. */
    Strongroom__ErasureCertificate certificate = STRONGROOM__ERASURE_CERTIFICATE__INIT;
    certificate.record = sr_binary_from(sr_buf_bytes(&file.record));
    certificate.signature = sr_binary_from(sr_buf_bytes(&file.signature));
    certificate.public_key = (ProtobufCBinaryData){sizeof(key), key};
    if (sr_erasure_certificate_verify(&certificate, &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "check the key, and get the certificate from the cluster again",
                              "this key has not signed the certificate");
    }
    SR_SHARED const Strongroom__ErasureRecord *record = sr_erasure_certificate_record(&certificate);
    if (record == NULL || !is_about(record, sr_buf_bytes(&file.subject))) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "get the certificate from the cluster again",
                              "the signed record is not that of the subject in the file");
    }
    print_verified(&file, record);
    return EXIT_DONE;
}
