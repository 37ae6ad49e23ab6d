/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes the parsers of S3 responses and of a credentials command's output for each cloud. The
 * first byte selects the parser.
 */
#include <string.h>

#include "base/check.h"
#include "base/secret.h"
#include "storage/target/credentials/azure_parse.h"
#include "storage/target/credentials/credentials.h"
#include "storage/target/credentials/google.h"
#include "storage/target/credentials/token.h"
#include "storage/target/http/xml.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Every element must close inside the parent that is reported with it. */
static int see(void *arg, const char *parent, const char *name, const char *text,
               struct sr_err *err)
{
    size_t *count = arg;
    (void)err;
    sr_check(name[0] != 0 && strlen(parent) < 64 && strlen(text) < SR_XML_TEXT_MAX);
    return ++*count > 10000 ? SR_LIMIT : SR_OK;
}

static void read_response(const uint8_t *data, size_t size)
{
    size_t count = 0;
    struct sr_service_error error;
    int status = sr_xml_read((struct sr_bytes){data, size}, see, &count, NULL);
    sr_check(status != SR_OK || count > 0);
    sr_xml_error((struct sr_bytes){data, size}, &error);
    sr_check(strpbrk(error.code, " \r\n<>\"") == NULL &&
             strpbrk(error.region, " \r\n<>\"") == NULL);
}

/* Accepted credentials must be safe to use in an HTTP header. */
static void read_credentials(const uint8_t *data, size_t size)
{
    static struct sr_credentials *got;
    if (got == NULL) {
        got = sr_secret_alloc(sizeof(*got));
    }
    if (sr_credentials_parse((const char *)data, size, "default", got, NULL) == SR_OK) {
        sr_check(got->access_key[0] != 0 && got->secret_key[0] != 0);
        sr_check(strpbrk(got->session_token, " \r\n") == NULL);
        sr_check(strpbrk(got->access_key, " \r\n") == NULL);
    }
}

/* Neither parser reads a file or contacts a server. */
static void read_cloud_credentials(enum sr_cloud cloud, const uint8_t *data, size_t size)
{
    const struct sr_credentials_source source = {.account = "one", .container = "backups"};
    struct sr_credentials got = {0};
    struct sr_azure_variables variables;
    struct sr_err err;
    SR_AUTO(sr_buf_close) struct sr_buf copy = {0};
    sr_buf_append(&copy, data, size);
    sr_buf_append_u8(&copy, 0);
    char *text = (char *)copy.data;
    int status = cloud == SR_CLOUD_AZURE
                     ? sr_azure_credentials_parse(text, &source, &variables, &got, &err)
                     : sr_google_credentials_check(text, &got, &err);
    if (status == SR_OK) {
        sr_check((*got.bearer_token != 0) + (*got.account_key != 0) + (*got.sas != 0) <= 1);
        sr_check(strpbrk(got.bearer_token, " \r\n") == NULL);
        sr_check(strpbrk(got.sas, " \r\n#?;") == NULL);
    }
}

static void read_token_error(const uint8_t *data, size_t size)
{
    char code[64];
    sr_bearer_error_code((struct sr_bytes){data, size}, code, sizeof(code));
    sr_check(strpbrk(code, "\r\n\"") == NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    if (data[0] & 1) {
        read_response(data + 1, size - 1);
    } else {
        read_credentials(data + 1, size - 1);
        read_cloud_credentials(SR_CLOUD_AZURE, data + 1, size - 1);
        read_cloud_credentials(SR_CLOUD_GOOGLE, data + 1, size - 1);
        read_token_error(data + 1, size - 1);
    }
    return 0;
}
