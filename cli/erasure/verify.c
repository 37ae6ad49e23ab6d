/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom erase verify`, which checks a certificate without a cluster
 * (docs/formats/erasure-certificate.md):
 *
 * 1. The key of --signed-by must have signed the statement in the file. No predecessor or successor
 *    of that key counts (decision 0510).
 * 2. The statement must be about the subject that the file names.
 * 3. The file must equal the JSON form of the statement. People read its other fields, and would
 *    take them to be verified too.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 8.
 */
#include "base/base64.h"
#include "base/file.h"
#include "cli/erasure/certificate.h"
#include "proto/message.h"
#include "proto/shared.h"
#include "storage/encryption/curves.h"
#include "storage/erasure/certificate.h"
#include "storage/erasure/subject_table.h"

#define FILE_BYTES_MAX ((size_t)1 << 20)

/* A file, and two of its fields after decoding. */
struct certificate_file {
    json_t *object;
    struct sr_buf subject, certificate;
};

static void certificate_file_close(struct certificate_file *file)
{
    json_decref(file->object);
    sr_buf_close(&file->subject);
    sr_buf_close(&file->certificate);
}

static int read_file(const char *path, struct certificate_file *ret, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    SR_TRY(sr_file_read(path, FILE_BYTES_MAX, &text, err));
    ret->object = json_loadb((const char *)text.data, text.size,
                             JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL);
    const char *encoded = json_string_value(json_object_get(ret->object, "certificate"));
    if (encoded == NULL || !sr_base64_decode_standard(sr_bytes_of(encoded), &ret->certificate)) {
        return sr_err_set(
            err, SR_INVALID,
            "%s is not the JSON output of `strongroom erase certificate` for a signed erasure",
            path);
    }
    return text_from_json(ret->object, "subject", &ret->subject, err);
}

static bool is_about(const Strongroom__V1__DescribeErasureResponse *statement,
                     struct sr_bytes subject)
{
    uint8_t digest[SR_SHA256_BYTES];
    return statement != NULL && statement->record != NULL &&
           sr_sha256(subject, digest, NULL) == SR_OK &&
           sr_bytes_equal(sr_bytes_from(statement->record->subject_id),
                          (struct sr_bytes){digest, SR_SUBJECT_ID_BYTES});
}

/* Returns the first field of @expected that @actual has changed or lacks, or NULL. */
static const char *find_changed_field(json_t *expected, const json_t *actual)
{
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach (expected, name, value) {
        if (!json_equal(value, json_object_get(actual, name))) {
            return name;
        }
    }
    return NULL;
}

/* Performs steps 2 and 3 for the signed @packed statement, and prints it. Returns the exit code. */
static int check_statement(struct command_context *ctx, const struct certificate_file *file,
                           struct sr_bytes packed, const char *signer)
{
    static const char hint[] = "get the certificate from the cluster again";
    SR_SHARED const Strongroom__V1__DescribeErasureResponse *statement =
        sr_shared_unpack(&strongroom__v1__describe_erasure_response__descriptor, packed);
    if (!is_about(statement, sr_buf_bytes(&file->subject))) {
        return output_failure(ctx->command, EXIT_FAILED, hint,
                              "the signed record is not that of the subject in the file");
    }
    Strongroom__V1__DescribeErasureResponse response = *statement;
    response.certificate = sr_binary_from(sr_buf_bytes(&file->certificate));
    json_auto_t *expected = erase_certificate_json(text_of(&file->subject), &response);
    const char *changed = find_changed_field(expected, file->object);
    if (changed != NULL) {
        return output_failure(ctx->command, EXIT_FAILED, hint,
                              "the file was edited: its field `%s` is not what was signed",
                              changed);
    }
    if (json_object_size(file->object) != json_object_size(expected)) {
        return output_failure(ctx->command, EXIT_FAILED, hint,
                              "the file was edited: it has a field that was not signed");
    }
    if (output_is_json()) {
        output_object(json_incref(expected));
    } else {
        printf("verified: signed by %s\n\n", signer);
        erase_certificate_print(text_of(&file->subject), &response);
    }
    return EXIT_DONE;
}

int erase_verify(struct command_context *ctx)
{
    const char *trusted = option_text(ctx, "--signed-by", "");
    if (!sr_is_fingerprint(trusted)) {
        return command_usage(
            ctx, "--signed-by must be the fingerprint that `strongroom erase status` prints");
    }
    SR_AUTO(certificate_file_close) struct certificate_file file = {0};
    if (read_file(ctx->args[0], &file, &ctx->err) != SR_OK) {
        return command_usage(ctx, "%s", ctx->err.text);
    }
    SR_AUTO(sr_buf_close) struct sr_buf statement = {0};
    uint8_t key[SR_SIGNING_BYTES];
    if (sr_erasure_certificate_open(sr_buf_bytes(&file.certificate), &statement, key, &ctx->err) !=
        SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "get the certificate from the cluster again",
                              "the certificate is not valid: %s", ctx->err.text);
    }
    /* The message does not name the actual signer, which would invite passing a forger's key. */
    if (!sr_fingerprint_matches(trusted, key)) {
        return output_failure(
            ctx->command, EXIT_FAILED,
            "if the cluster's key has changed, get the certificate from the "
            "cluster again; the holder of a retired key could have forged this one",
            "this key has not signed the certificate");
    }
    char signer[SR_FINGERPRINT_CHARS + 1];
    sr_fingerprint(key, signer);
    return check_statement(ctx, &file, sr_buf_bytes(&statement), signer);
}
