/* SPDX-License-Identifier: Apache-2.0
 *
 * The subcommands of `strongroom`. Each gets its own argv, whose first word is its name, and
 * returns the exit code of the process.
 */
#ifndef SR_CLIENT_CLI_COMMANDS_H
#define SR_CLIENT_CLI_COMMANDS_H

#include <sys/types.h>

/* Scripts depend on these numbers. `strongroom --help` says what each means. */
enum {
    EXIT_DONE = 0,
    EXIT_FAILED = 1,
    EXIT_USAGE = 2,
    EXIT_NOT_FOUND = 3,
    EXIT_CONFLICT = 4,
    EXIT_UNKNOWN = 5,
    EXIT_LOST = 6,
    EXIT_NO_RESPONSE = 7,
};

/* All commands, and then one without a name. */
extern const struct command {
    const char *name;
    int (*run)(int argc, char **argv);
    const char *summary;
} commands[];

/* NULL: no command has this @name. */
const struct command *command_find(const char *name);

/* What the process began with. Its own files are for their owner alone. */
extern mode_t callers_umask;

int command_help(int argc, char **argv);
int command_get(int argc, char **argv);
int command_put(int argc, char **argv);
int command_del(int argc, char **argv);
int command_range(int argc, char **argv);
int command_txn(int argc, char **argv);
int command_watch(int argc, char **argv);
int command_audit(int argc, char **argv);
int command_lease(int argc, char **argv);
int command_lock(int argc, char **argv);
int command_erase(int argc, char **argv);
int command_report(int argc, char **argv);
int command_export(int argc, char **argv);
int command_role(int argc, char **argv);
int command_auth(int argc, char **argv);
int command_profile(int argc, char **argv);
int command_completion(int argc, char **argv);
int command_manual(int argc, char **argv);
/* `strongroom import FILE`, which shares its help with the import of an etcd. */
int command_import_records(int argc, char **argv, void (*print_help)(void));
int command_proxy(int argc, char **argv);
int command_dev(int argc, char **argv);
int command_init(int argc, char **argv);
int command_key(int argc, char **argv);
int command_keygen(int argc, char **argv);
int command_cert(int argc, char **argv);
int command_member(int argc, char **argv);
int command_status(int argc, char **argv);
/* `strongroom member wait`: argv[0] is "wait". */
int command_member_wait(int argc, char **argv);
int command_rebuild(int argc, char **argv);
int command_recover(int argc, char **argv);
int command_check(int argc, char **argv);
int command_debug(int argc, char **argv);
int command_reload(int argc, char **argv);
int command_seal(int argc, char **argv);
int command_unseal(int argc, char **argv);
int command_drain(int argc, char **argv);
int command_move_leader(int argc, char **argv);
int command_restore(int argc, char **argv);
int command_backup(int argc, char **argv);
int command_restore_test(int argc, char **argv);
int command_verify(int argc, char **argv);
int command_import(int argc, char **argv);
int command_user(int argc, char **argv);

/* Measure the disk of @dir, and print the result. Returns the exit code. */
int check_disk(const char *dir);

#endif
