/* SPDX-License-Identifier: Apache-2.0
 *
 * Joins the commands of all source files into one table, and looks up commands and options in it.
 */
#include "cli/commands.h"

#include <string.h>

static int print_version(struct command_context *ctx)
{
    (void)ctx;
    output_result(json_pack("{ss}", "version", STRONGROOM_VERSION),
                  "strongroom " STRONGROOM_VERSION "\n");
    return EXIT_DONE;
}

static const struct command version_commands[] = {
    COMMAND("version", "", print_version, "print the version", "", NULL), {0}};

const struct command root_command =
    GROUP("", "read and write records, and operate a cluster",
          "Run `strongroom COMMAND --help` for details. Set NO_COLOR to disable colors.");

static const struct {
    const char *title;
    const struct command *lists[20];
} sections[] = {
    {"Records",
     {kv_commands, find_commands, index_commands, history_commands, revert_commands, txn_commands,
      blob_commands, watch_commands, changes_commands, lease_commands, export_commands,
      import_commands, erase_commands, hold_commands, retention_commands, dictionary_commands}},
    {"Security",
     {policy_commands, default_policy_commands, pending_commands, user_commands, role_commands,
      auth_commands, identity_commands, emergency_commands, access_commands, audit_commands,
      report_commands, keygen_commands, rotation_commands, rotate_key_commands, cert_commands,
      renew_commands}},
    {"Operations",
     {status_commands, member_commands, wait_commands, init_commands, secrets_commands,
      reload_commands, seal_commands, drain_commands, switchover_commands, import_etcd_commands,
      check_commands, permit_bootstrap_commands, rebuild_commands, unseal_commands,
      debug_commands}},
    /* `takeover --help` lists its commands in this order, which is that of an incident. */
    {"Operations",
     {promote_commands, recover_commands, restore_commands, takeover_commands,
      access_merge_commands, export_lost_commands, backup_commands, check_target_commands,
      verify_commands, restore_test_commands, takeover_finish_commands, rehearsal_commands}},
    {"Tools",
     {profile_commands, login_commands, proxy_commands, dev_commands, completion_commands,
      manual_commands, version_commands}},
};

/* Scripts of earlier releases use these names, so none is ever removed (decision 0490). Only the
 * parser knows them. The alias of a group also covers the commands in it. */
static const struct {
    const char *former;
    const char *current;
} aliases[] = {
    {"access merge", "takeover merge"},
    {"auth", "access auth"},
    {"auth describe", "access describe"},
    {"backup discard", "takeover discard"},
    {"backup restore", "takeover restore"},
    {"cluster promote", "takeover promote"},
    {"cluster recover", "takeover recover"},
    {"cluster rehearsal-report", "takeover rehearsal-report"},
    {"emergency", "access emergency"},
    {"identity", "access identity"},
    {"node export-lost", "takeover export-lost"},
    {"node rotate-key", "key rotate-master"},
};

const struct command *command_at(size_t index, const char **ret_section)
{
    for (size_t i = 0; i < sizeof(sections) / sizeof(sections[0]); i++) {
        if (ret_section != NULL) {
            *ret_section = sections[i].title;
        }
        for (const struct command *const *list = sections[i].lists; *list != NULL; list++) {
            size_t count = 0;
            while ((*list)[count].name != NULL) {
                count++;
            }
            if (index < count) {
                return &(*list)[index];
            }
            index -= count;
        }
    }
    return NULL;
}

/* Returns the last word of @name if the words before it are @group, or else NULL. */
static const char *last_word_in(const char *group, const char *name)
{
    const char *space = strrchr(name, ' ');
    size_t size = space != NULL ? (size_t)(space - name) : 0;
    return strlen(group) == size && memcmp(group, name, size) == 0 ? name + size + (size > 0)
                                                                   : NULL;
}

const char *command_name_in(const struct command *group, const struct command *command)
{
    return last_word_in(group->name, command->name);
}

const struct command *command_named(const char *name)
{
    const struct command *command = NULL;
    size_t index = 0;
    do {
        command = command_at(index++, NULL);
        sr_check(command != NULL);
    } while (strcmp(command->name, name) != 0);
    return command;
}

/* Returns the word that the alias at @index has in @group, or NULL if it is not in that group. A
 * group that has moved keeps the aliases in it, as `auth` keeps `auth describe`. */
static const char *alias_name_in(const struct command *group, size_t index)
{
    const char *group_name = group->name;
    for (size_t i = 0; i < sizeof(aliases) / sizeof(aliases[0]); i++) {
        group_name = strcmp(aliases[i].current, group->name) == 0 ? aliases[i].former : group_name;
    }
    return last_word_in(group_name, aliases[index].former);
}

const struct command *command_find(const struct command *group, const char *word)
{
    const struct command *command = NULL;
    for (size_t i = 0; (command = command_at(i, NULL)) != NULL; i++) {
        const char *name = command_name_in(group, command);
        if (name != NULL && strcmp(name, word) == 0) {
            return command;
        }
    }
    for (size_t i = 0; i < sizeof(aliases) / sizeof(aliases[0]); i++) {
        const char *name = alias_name_in(group, i);
        if (name != NULL && strcmp(name, word) == 0) {
            return command_named(aliases[i].current);
        }
    }
    return NULL;
}

const char *option_name(const struct command_option *option, char out[WORD_BYTES])
{
    snprintf(out, WORD_BYTES, "%.*s", (int)strcspn(option->syntax, " "), option->syntax);
    return out;
}

const char *option_value(const struct command_option *option)
{
    const char *space = strchr(option->syntax, ' ');
    return space != NULL ? space + 1 : NULL;
}

static const struct command_option *option_list(const struct command *command, size_t index)
{
    return index < COMMAND_OPTION_LISTS ? command->options[index] : common_options;
}

const struct command_option *command_find_option(const struct command *command, const char *name)
{
    const struct command_option *option = NULL;
    for (size_t i = 0; i <= COMMAND_OPTION_LISTS; i++) {
        for (option = option_list(command, i); option != NULL && option->syntax != NULL; option++) {
            if (strcmp(option_name(option, (char[WORD_BYTES]){0}), name) == 0) {
                return option;
            }
        }
    }
    const struct command *child = NULL;
    for (size_t i = 0; command->run == NULL && (child = command_at(i, NULL)) != NULL; i++) {
        if (command_name_in(command, child) != NULL &&
            (option = command_find_option(child, name)) != NULL) {
            return option;
        }
    }
    /* In `backup --config FILE restore`, the parser must know that FILE is a value. */
    for (size_t i = 0; command->run == NULL && i < sizeof(aliases) / sizeof(aliases[0]); i++) {
        if (alias_name_in(command, i) != NULL &&
            (option = command_find_option(command_named(aliases[i].current), name)) != NULL) {
            return option;
        }
    }
    return NULL;
}

const struct command_option *command_option_at(const struct command *command, size_t index)
{
    char name[WORD_BYTES];
    for (size_t i = 0; i <= COMMAND_OPTION_LISTS; i++) {
        const struct command_option *option = option_list(command, i);
        for (; option != NULL && option->syntax != NULL; option++) {
            if (command_find_option(command, option_name(option, name)) == option && index-- == 0) {
                return option;
            }
        }
    }
    return NULL;
}

bool command_arg_syntax(const struct command *command, int index, char out[WORD_BYTES])
{
    for (const char *at = command->args; *at != 0; at += *at == ' ') {
        int size = (int)strcspn(at, " ");
        snprintf(out, WORD_BYTES, "%.*s", size, at);
        at += size;
        if (strcmp(out, "--") != 0 && (index-- == 0 || strstr(out, "...") != NULL)) {
            return true;
        }
    }
    return false;
}
