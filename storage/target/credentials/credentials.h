/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the credentials of a target from a file, a command, the environment, or a cloud identity.
 * They are kept in secret memory, and read again before they expire. Inside storage/target only.
 */
#ifndef SR_STORAGE_TARGET_CREDENTIALS_CREDENTIALS_H
#define SR_STORAGE_TARGET_CREDENTIALS_CREDENTIALS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "storage/target/kinds.h"

#define SR_CREDENTIALS_TEXT_MAX ((size_t)64 * 1024)

/* Lives in sr_secret_alloc memory only. */
struct sr_credentials {
    /* S3. */
    char access_key[160];
    char secret_key[320];
    char session_token[8192]; /* "": none */
    /* Azure has exactly one of these three, and Cloud Storage has the first. They are printable
     * ASCII. */
    char bearer_token[16384];
    char account_key[160]; /* base64, for Shared Key */
    char sas[2048];        /* a shared access signature: an encoded query, without the "?" */

    uint64_t expires_ms; /* 0: no known expiry */
};

/* Strings are borrowed. */
struct sr_credentials_source {
    enum sr_cloud cloud;
    const char *account;   /* Azure: the storage account */
    const char *container; /* Azure */
    /* Azure: the service that needs a bearer token, such as "https://management.azure.com". NULL:
     * Blob Storage, which also accepts a key or a signature. */
    const char *resource;
    const char *file;
    const char *profile; /* of the file; NULL: "default" */
    const char *command;
    const char *region; /* of STS */
    const char *proxy;  /* for token services; NULL: none */
    const char
        *ca_file; /* for token services, besides the system's directory of CAs; may be NULL */
    const atomic_bool *canceled;
};

/* Loads the credentials. Errors never contain any of them: SR_NOT_FOUND, SR_REJECTED (the file is
 * too permissive, or the command failed), SR_INVALID (parse error), SR_TIMEOUT (the command took
 * more than 30 s), SR_NETWORK, SR_AGAIN, SR_CLOSED. */
int sr_credentials_load(const struct sr_credentials_source *source, struct sr_credentials *ret,
                        struct sr_err *err);

/* Reads a credentials file into @text, which is SR_CREDENTIALS_TEXT_MAX zeroed bytes of secret
 * memory, and checks that it is for @cloud. Contacts no server. Errors as above. */
int sr_credentials_read_file(const char *path, enum sr_cloud cloud, char *text, size_t *ret_size,
                             struct sr_err *err);

/* Implements sr_target_check_credentials_file. @profile may be NULL. */
int sr_credentials_check_file(const char *path, const char *profile, struct sr_err *err);

/* Parse @size bytes of @text. It is either a credentials file, of which section @profile counts (or
 * all lines, if there are no sections), or a JSON object with AccessKeyId, SecretAccessKey,
 * SessionToken or Token, and Expiration. SR_INVALID, SR_NOT_FOUND (no such section). */
int sr_credentials_parse(const char *text, size_t size, const char *profile,
                         struct sr_credentials *ret, struct sr_err *err);
/* Store @value, without surrounding white space, if @name is one of those above or of AWS's
 * environment variables. False: it is too long, or cannot be part of an HTTP header. */
bool sr_credentials_set(struct sr_credentials *ret, struct sr_bytes name, struct sr_bytes value);

#endif
