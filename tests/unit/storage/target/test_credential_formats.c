/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the credentials files of Azure and Google Cloud that need no token service: which entry is
 * selected, when it expires, and that errors never contain a secret.
 */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "storage/target/credentials/credentials.h"
#include "tests/unit/cmocka.h"

#define PATH         "credential-formats"
#define YEAR_2030_MS UINT64_C(1893456000000)

static struct sr_credentials got;
static struct sr_err err;

static void write_file(const char *text, mode_t mode)
{
    FILE *file = fopen(PATH, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
    assert_int_equal(chmod(PATH, mode), 0);
}

static int load(enum sr_cloud cloud, const char *account, const char *container)
{
    struct sr_credentials_source source = {
        .cloud = cloud, .account = account, .container = container, .file = PATH};
    return sr_credentials_load(&source, &got, &err);
}

static void test_the_most_specific_entry_is_selected(void **state)
{
    (void)state;
    write_file(
        "# Backups\r\nDefaultEndpointsProtocol=https;AccountName=one;AccountKey=b25lMQ==;\r\n"
        "https://one.blob.core.windows.net/keys?sv=1&sig=keys\n"
        "BlobEndpoint=https://two.blob.core.windows.net/;SharedAccessSignature=sv=1&sig=two\n"
        "\"http://127.0.0.1:10000/three/data?sv=1&sig=three\"\n"
        "export AZURE_STORAGE_KEY='Zm91cg=='\nAZURE_STORAGE_ACCOUNT = four\n",
        0600);
    static const char *const cases[][4] = {
        {"one", "data", "b25lMQ==", ""},     {"one", "keys", "", "sv=1&sig=keys"},
        {"two", "keys", "", "sv=1&sig=two"}, {"three", "data", "", "sv=1&sig=three"},
        {"four", "data", "Zm91cg==", ""},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_int_equal(load(SR_CLOUD_AZURE, cases[i][0], cases[i][1]), SR_OK);
        assert_string_equal(got.account_key, cases[i][2]);
        assert_string_equal(got.sas, cases[i][3]);
    }
    assert_int_equal(load(SR_CLOUD_AZURE, "on", "keys"), SR_NOT_FOUND);
    assert_int_equal(load(SR_CLOUD_AZURE, "three", "keys"), SR_NOT_FOUND);
    assert_non_null(strstr(err.text, "azure://three/keys"));
}

static uint64_t expiry_of(const char *text)
{
    write_file(text, 0600);
    assert_int_equal(load(SR_CLOUD_AZURE, "one", "data"), SR_OK);
    return got.expires_ms;
}

static void test_expiry(void **state)
{
    (void)state;
    assert_int_equal(expiry_of("?se=2030-01-01&sig=a"), YEAR_2030_MS);
    assert_int_equal(expiry_of("sig=a&se=2030-01-01T00%3A01Z"), YEAR_2030_MS + 60000);
    assert_int_equal(expiry_of("ske=2031-01-01&se=2030-01-01T00:00:01Z&sig=a"),
                     YEAR_2030_MS + 1000);
    assert_int_equal(expiry_of("si=policy&sig=a"), 0);
    assert_int_equal(expiry_of("{\"accessToken\":\"a\",\"expires_on\":1893456000}"), YEAR_2030_MS);
    assert_int_equal(expiry_of("{\"accessToken\":\"a\",\"expireTime\":\"2030-01-01T00:00:00Z\"}"),
                     YEAR_2030_MS);
    assert_int_equal(expiry_of("{\"access_token\":\"a\",\"expires_in\":-1}"), 0);
    uint64_t before_ms = sr_clock_wall_ms();
    uint64_t expires_ms = expiry_of("{\"access_token\":\"a\",\"expires_in\":\"60\"}");
    assert_in_range(expires_ms - 60000, before_ms, sr_clock_wall_ms());
}

static void test_credentials_are_valid_for_one_cloud(void **state)
{
    static const struct {
        enum sr_cloud cloud;
        const char *text;
    } cases[] = {
        {SR_CLOUD_AWS, "aws_access_key_id=a\naws_secret_access_key=b"},
        {SR_CLOUD_AWS, "{\"AccessKeyId\":\"a\",\"SecretAccessKey\":\"b\",\"Token\":\"c\"}"},
        {SR_CLOUD_AZURE, "AccountName=one;AccountKey=a2V5"},
        {SR_CLOUD_AZURE, "sv=1&sig=a"},
        {SR_CLOUD_AZURE, "{\"accessToken\":\"a\"}"},
        {SR_CLOUD_AZURE, "{\"access_token\":\"eyJ0.a.b\"}"},
        {SR_CLOUD_GOOGLE, "ya29.a\n"},
        {SR_CLOUD_GOOGLE, "{\"access_token\":\"ya29.a\"}"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        write_file(cases[i].text, 0600);
        assert_int_equal(sr_credentials_check_file(PATH, NULL, &err), SR_OK);
        for (enum sr_cloud cloud = SR_CLOUD_AWS; cloud < SR_CLOUD_NONE; cloud++) {
            assert_int_equal(load(cloud, "one", "data"),
                             cloud == cases[i].cloud ? SR_OK : SR_INVALID);
        }
    }
}

static void test_an_error_describes_the_closest_format(void **state)
{
    static const char *const cases[][2] = {
        {"aws_secret_access_key=SECRET", "access key or secret key"},
        {"\nAccountName=one;AccountKey=SECRET!", "line 2: the account key"},
        {"AZURE_STORAGE_KEY=SECRET00", "needs AccountName"},
        {"AZURE_STORAGE_ACCOUNT=a\nAZURE_STORAGE_ACCOUNT=b", "set twice"},
        {"sv=1&sig=SECRET\nAccountName=one;AccountKey=a2V5", "must name its account"},
        {"sv=1&sig=SECRET#", "invalid characters"},
        {"AZURE_CLIENT_SECRET=SECRET", "AZURE_TENANT_ID"},
        {"AZURE_CLIENT_SECRET=SECRET\nAZURE_CLIENT_ID=a\nAZURE_TENANT_ID=b\nAZURE_AUTHORITY_HOST="
         "http://localhost@a.invalid",
         "https://"},
        {"{\"access_token\":\"SECRET\\r\\nHost: a\"}", "invalid characters"},
        {"{\"type\":\"SECRET\"}", "service_account"},
        {"{\"type\":\"authorized_user\",\"client_secret\":\"SECRET\"}", "client_id is missing"},
        {"{\"type\":\"service_account\",\"client_email\":\"a\",\"private_key\":\"SECRET\"}", "RSA"},
        {"{\"type\":\"external_account\",\"credential_source\":{\"url\":\"a\"}}",
         "credential_source.file"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        write_file(cases[i][0], 0600);
        assert_int_equal(sr_credentials_check_file(PATH, NULL, &err), SR_INVALID);
        assert_non_null(strstr(err.text, cases[i][1]));
        assert_null(strstr(err.text, "SECRET"));
    }
}

static void test_only_a_file_without_secrets_may_be_readable(void **state)
{
    static const char federation[] =
        "{\"type\":\"external_account\",\"audience\":\"a\",\"subject_token_type\":\"b\","
        "\"token_url\":\"https://sts.invalid\",\"credential_source\":{\"file\":\"missing\"}}";
    (void)state;
    write_file(federation, 0644);
    assert_int_equal(sr_credentials_check_file(PATH, NULL, &err), SR_OK);
    write_file(federation, 0664);
    assert_int_equal(sr_credentials_check_file(PATH, NULL, &err), SR_REJECTED);
    write_file("{\"access_token\":\"a\"}", 0644);
    assert_int_equal(sr_credentials_check_file(PATH, NULL, &err), SR_REJECTED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_most_specific_entry_is_selected),
        cmocka_unit_test(test_expiry),
        cmocka_unit_test(test_credentials_are_valid_for_one_cloud),
        cmocka_unit_test(test_an_error_describes_the_closest_format),
        cmocka_unit_test(test_only_a_file_without_secrets_may_be_readable),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    (void)unlink(PATH);
    return failed;
}
