/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests converting users and roles to etcd's database format and back, and rejecting what exceeds
 * Strongroom's limits.
 */
#include "tests/unit/cmocka.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "proto/limits.h"
#include "proto/users.pb-c.h"
#include "storage/etcd/users.h"

static int put_bytes(void *arg, struct sr_bytes data, struct sr_err *err)
{
    (void)err;
    sr_buf_append(arg, data.data, data.size);
    return SR_OK;
}

static struct sr_buf pack(const Strongroom__AuthState *auth)
{
    struct sr_buf packed = {0};
    size_t size = strongroom__auth_state__get_packed_size(auth);
    (void)strongroom__auth_state__pack(auth, sr_buf_extend(&packed, size));
    return packed;
}

/* Writes @auth in etcd's format, and reads it back into @ret. */
static int through_etcd(const Strongroom__AuthState *auth, struct sr_buf *ret, struct sr_err *err)
{
    struct sr_buf file = {0};
    struct sr_buf packed = pack(auth);
    struct sr_bolt_sink sink = {.put = put_bytes, .arg = &file};
    struct sr_bolt_shape shape;
    for (int pass = 0; pass < 2; pass++) {
        struct sr_bolt_writer *writer = sr_bolt_writer_new(pass == 0 ? NULL : &shape, &sink);
        struct sr_bytes bytes = {packed.data, packed.size};
        assert_int_equal(etcd_users_write(writer, bytes, err), SR_OK);
        assert_int_equal(sr_bolt_writer_finish(writer, &shape, err), SR_OK);
        sr_bolt_writer_free(writer);
    }
    int fd = memfd_create("users", MFD_CLOEXEC);
    assert_int_equal(write(fd, file.data, file.size), file.size);
    struct sr_bolt_reader *reader = NULL;
    assert_int_equal(sr_bolt_reader_open(fd, file.size, &reader, err), SR_OK);
    int status = etcd_users_read(reader, ret, err);
    sr_bolt_reader_close(reader);
    close(fd);
    sr_buf_close(&packed);
    sr_buf_close(&file);
    return status;
}

static void users_round_trip(void **state)
{
    char hash[] = "$2b$04$abcdefghijklmnopqrstuuABCDEFGHIJKLMNOPQRSTUVWXYZabcde";
    char role_name[] = "care";
    char *roles[] = {role_name};
    char root[] = "root";
    char machine[] = "machine";
    Strongroom__Role role = STRONGROOM__ROLE__INIT;
    Strongroom__User without = STRONGROOM__USER__INIT;
    Strongroom__User with = STRONGROOM__USER__INIT;
    Strongroom__Role *all_roles[] = {&role};
    Strongroom__User *users[] = {&without, &with};
    Strongroom__AuthState auth = STRONGROOM__AUTH_STATE__INIT;
    struct sr_buf found = {0};
    struct sr_err err = {0};
    (void)state;
    role.name = role_name;
    without.name = machine;
    without.no_password = true;
    without.roles = roles;
    without.n_roles = 1;
    with.name = root;
    with.hash = hash;
    auth.epoch = 1;
    auth.revision = without.password_revision = with.password_revision = 9;
    auth.enabled = true;
    auth.users = users;
    auth.n_users = 2;
    auth.roles = all_roles;
    auth.n_roles = 1;
    assert_int_equal(through_etcd(&auth, &found, &err), SR_OK);
    struct sr_buf expected = pack(&auth);
    assert_int_equal(found.size, expected.size);
    assert_memory_equal(found.data, expected.data, expected.size);
    sr_buf_close(&expected);
    sr_buf_close(&found);
}

/* A truncated name could collide with another user's. */
static void names_that_are_too_long_are_rejected(void **state)
{
    char name[SR_USER_NAME_BYTES_MAX + 2] = {0};
    Strongroom__User user = STRONGROOM__USER__INIT;
    Strongroom__User *users[] = {&user};
    Strongroom__AuthState auth = STRONGROOM__AUTH_STATE__INIT;
    struct sr_buf found = {0};
    struct sr_err err = {0};
    (void)state;
    memset(name, 'a', sizeof(name) - 1);
    user.name = name;
    auth.epoch = auth.revision = 1;
    auth.users = users;
    auth.n_users = 1;
    assert_int_equal(through_etcd(&auth, &found, &err), SR_LIMIT);
    assert_string_equal(err.text, "a user has a name of 65 bytes; the limit is 64");
    name[SR_USER_NAME_BYTES_MAX] = '\0';
    assert_int_equal(through_etcd(&auth, &found, &err), SR_OK);
    sr_buf_close(&found);
}

/* In etcd, a role with one of these names permits only its keys. */
static void a_role_for_keys_gains_no_privilege_from_its_name(void **state)
{
    char names[][8] = {"audit", "compact", "export"};
    uint8_t key[] = "k";
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    Strongroom__Role role = STRONGROOM__ROLE__INIT;
    Strongroom__AuthState auth = STRONGROOM__AUTH_STATE__INIT;
    struct sr_buf found = {0};
    struct sr_err err = {0};
    (void)state;
    permission.key = (ProtobufCBinaryData){1, key};
    role.permissions = (Authpb__Permission *[]){&permission};
    auth.epoch = auth.revision = 1;
    auth.roles = (Strongroom__Role *[]){&role};
    auth.n_roles = 1;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        role.name = names[i];
        role.n_permissions = 1;
        assert_int_equal(through_etcd(&auth, &found, &err), SR_INVALID);
        assert_non_null(strstr(err.text, names[i]));
        role.n_permissions = 0; /* as in a file that Strongroom exported */
        assert_int_equal(through_etcd(&auth, &found, &err), SR_OK);
        sr_buf_close(&found);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(users_round_trip),
        cmocka_unit_test(names_that_are_too_long_are_rejected),
        cmocka_unit_test(a_role_for_keys_gains_no_privilege_from_its_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
