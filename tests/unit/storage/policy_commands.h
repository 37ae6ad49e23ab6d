/* SPDX-License-Identifier: Apache-2.0
 *
 * Test helpers that build policy commands. Settings are written as "path=value path=value".
 */
#ifndef SR_TESTS_UNIT_STORAGE_POLICY_COMMANDS_H
#define SR_TESTS_UNIT_STORAGE_POLICY_COMMANDS_H

#include "storage/state/policy/policy_state.h"
#include "tests/unit/storage/commands.h"

static inline Strongroom__V1__PolicyApplyRequest *policy_settings(const char *text)
{
    Strongroom__V1__PolicyApplyRequest *request = commands_alloc(sizeof(*request));
    char *rest = (char *)data_of(text).data;
    strongroom__v1__policy_apply_request__init(request);
    while (rest != NULL && *rest != 0) {
        Strongroom__V1__PolicySetting *setting = commands_alloc(sizeof(*setting));
        strongroom__v1__policy_setting__init(setting);
        setting->path = strsep(&rest, "=");
        setting->value = strsep(&rest, " ");
        request->settings = list_add(request->settings, &request->n_settings, setting);
    }
    return request;
}

/* @actor is the name in a client's certificate, or NULL for a command of the leader. */
static inline Strongroom__Command *policy_command(const char *actor,
                                                  Strongroom__V1__PolicyChange__ChangeCase kind)
{
    Strongroom__Command *command = command_new();
    command->operation_case = STRONGROOM__COMMAND__OPERATION_POLICY;
    command->policy = commands_alloc(sizeof(*command->policy));
    strongroom__v1__policy_change__init(command->policy);
    command->policy->change_case = kind;
    command->policy->random =
        (ProtobufCBinaryData){SR_POLICY_RANDOM_BYTES, commands_alloc(SR_POLICY_RANDOM_BYTES)};
    if (actor != NULL) {
        command->actor = (char *)data_of(actor).data;
        command->user = commands_alloc(sizeof(*command->user));
        strongroom__caller__init(command->user);
        command->user->administrator = true;
    }
    return command;
}

static inline Strongroom__Command *policy_init(const char *settings)
{
    Strongroom__Command *command = policy_command(NULL, STRONGROOM__V1__POLICY_CHANGE__CHANGE_INIT);
    command->policy->init = policy_settings(settings);
    return command;
}

static inline Strongroom__Command *policy_apply(const char *actor, const char *settings)
{
    Strongroom__Command *command =
        policy_command(actor, STRONGROOM__V1__POLICY_CHANGE__CHANGE_APPLY);
    command->policy->apply = policy_settings(settings);
    return command;
}

static inline Strongroom__Command *policy_decide(const char *actor, uint64_t id, bool confirms)
{
    Strongroom__Command *command =
        policy_command(actor, confirms ? STRONGROOM__V1__POLICY_CHANGE__CHANGE_CONFIRM
                                       : STRONGROOM__V1__POLICY_CHANGE__CHANGE_CANCEL);
    Strongroom__V1__PendingActionRequest *request = commands_alloc(sizeof(*request));
    strongroom__v1__pending_action_request__init(request);
    request->id = id;
    if (confirms) {
        command->policy->confirm = request;
    } else {
        command->policy->cancel = request;
    }
    return command;
}

static inline Strongroom__Command *policy_elapse(uint64_t elapsed_ms)
{
    Strongroom__Command *command =
        policy_command(NULL, STRONGROOM__V1__POLICY_CHANGE__CHANGE_ELAPSE);
    command->policy->elapse = elapsed_ms;
    return command;
}

static inline Strongroom__Command *place_hold(const char *subject)
{
    Strongroom__Command *command =
        policy_command("ada", STRONGROOM__V1__POLICY_CHANGE__CHANGE_HOLD);
    command->policy->hold = commands_alloc(sizeof(*command->policy->hold));
    strongroom__v1__hold_request__init(command->policy->hold);
    command->policy->hold->subject = data_of(subject);
    command->policy->hold->reason = command->actor;
    command->policy->hold->case_name = sr_unconst("claim");
    command->policy->hold->allow_empty = true;
    return command;
}

static inline Strongroom__Command *release_hold(const char *subject)
{
    Strongroom__Command *command = place_hold(subject);
    command->policy->change_case = STRONGROOM__V1__POLICY_CHANGE__CHANGE_RELEASE_HOLD;
    return command;
}

static inline Strongroom__Command *hold_prefix(const char *prefix)
{
    Strongroom__Command *command = place_hold(prefix);
    command->policy->hold->is_prefix = true;
    return command;
}

/* @command places or releases a hold. */
static inline Strongroom__Command *for_case(const char *name, Strongroom__Command *command)
{
    command->policy->hold->case_name = sr_unconst(name);
    return command;
}

static inline Strongroom__Command *policy_purge(const char *key)
{
    Strongroom__Command *command =
        policy_command("ada", STRONGROOM__V1__POLICY_CHANGE__CHANGE_PURGE);
    command->policy->purge = commands_alloc(sizeof(*command->policy->purge));
    strongroom__v1__purge_request__init(command->policy->purge);
    command->policy->purge->key = data_of(key);
    command->policy->purge->reason = command->actor;
    return command;
}

static inline Strongroom__Command *policy_finish_purge(uint64_t id)
{
    Strongroom__Command *command =
        policy_command(NULL, STRONGROOM__V1__POLICY_CHANGE__CHANGE_FINISH_PURGE);
    command->policy->finish_purge = id;
    return command;
}

static inline Strongroom__Command *policy_revoke(const char *actor, uint64_t first, size_t count)
{
    Strongroom__Command *command =
        policy_command(actor, STRONGROOM__V1__POLICY_CHANGE__CHANGE_REVOKE);
    Strongroom__V1__Revocations *request = command->policy->revoke =
        commands_alloc(sizeof(*request));
    strongroom__v1__revocations__init(request);
    request->ids = commands_alloc(count * sizeof(uint64_t));
    for (; request->n_ids < count; request->n_ids++) {
        request->ids[request->n_ids] = first + request->n_ids;
    }
    return command;
}

#endif
