/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the commands that create, build, and drop indexes, and the records for them.
 */
#ifndef SR_TESTS_UNIT_STORAGE_STATE_INDEX_INDEX_COMMANDS_H
#define SR_TESTS_UNIT_STORAGE_STATE_INDEX_INDEX_COMMANDS_H

#include "storage/policy/index_definition.h"
#include "storage/state/index/build.h"
#include "tests/index_check.h"
#include "tests/unit/storage/mvcc/entry_blocks.h"
#include "tests/unit/storage/policy_commands.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

#define STATE(name) STRONGROOM__V1__INDEX_STATUS__STATE__##name
#define GONE        (-1)

__attribute__((format(printf, 1, 2))) static inline char *text(const char *format, ...)
{
    char *out = commands_alloc(1024);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(out, 1024, format, arguments);
    va_end(arguments);
    return out;
}

/* Semicolons separate the @fields, and bars their paths. A time field starts with T. */
static inline Strongroom__Command *create(const char *name, const char *keys, const char *fields,
                                          bool unique)
{
    Strongroom__Command *command =
        policy_command("ada", STRONGROOM__V1__POLICY_CHANGE__CHANGE_CREATE_INDEX);
    Strongroom__V1__IndexCreateRequest *request = commands_alloc(sizeof(*request));
    strongroom__v1__index_create_request__init(request);
    request->name = sr_unconst(name);
    request->keys = sr_unconst(keys);
    struct sr_index_fields *list = commands_alloc(sizeof(*list));
    list->count = 0;
    for (char *rest = text("%s", fields); rest != NULL;) {
        Strongroom__V1__IndexField *field = sr_index_fields_add(list);
        char *paths = strsep(&rest, ";");
        if (*paths == 'T') {
            field->type = STRONGROOM__V1__INDEX_FIELD__TYPE__TIME;
            paths++;
        }
        field->paths = commands_alloc((SR_INDEX_PATHS_MAX + 1) * sizeof(*field->paths));
        while (paths != NULL) {
            field->paths[field->n_paths++] = strsep(&paths, "|");
        }
    }
    request->fields = list->list;
    request->n_fields = list->count;
    request->unique = unique;
    command->policy->create_index = request;
    return command;
}

static inline Strongroom__Command *drop(const char *name)
{
    Strongroom__Command *command =
        policy_command("ada", STRONGROOM__V1__POLICY_CHANGE__CHANGE_DROP_INDEX);
    command->policy->drop_index = commands_alloc(sizeof(*command->policy->drop_index));
    strongroom__v1__index_drop_request__init(command->policy->drop_index);
    command->policy->drop_index->name = sr_unconst(name);
    return command;
}

static inline Strongroom__Command *advance(uint32_t cost)
{
    Strongroom__Command *command =
        policy_command(NULL, STRONGROOM__V1__POLICY_CHANGE__CHANGE_ADVANCE_INDEX);
    command->policy->advance_index = cost;
    return command;
}

static inline int state_of(struct fixture *fixture, const char *name)
{
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(fixture->store);
    const Strongroom__V1__IndexStatus *index = sr_index_named(state, name);
    return index != NULL ? (int)index->state : GONE;
}

static inline Etcdserverpb__PutRequest *record(const char *key, const char *json)
{
    return put_request(key, text("{\"n\":%s}", json));
}

static inline enum sr_api_error set(struct fixture *fixture, const char *key, const char *json)
{
    return apply(fixture, encrypted(fixture, put(record(key, json))))->error;
}

static inline int start_without_blocks(void **state)
{
    commands_setup(state);
    applied(*state, policy_init("cluster.administrators[0]=ada cluster.administrators[1]=bob "
                                "erasure.subjects[0]=p/*/ erasure.grace_period=1s"));
    return 0;
}

static inline int start(void **state)
{
    (void)start_without_blocks(state);
    allow_blocks(*state);
    return 0;
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, start, teardown)

#endif
