/* SPDX-License-Identifier: Apache-2.0
 *
 * Where restore, drill and verify read backups. It is a target of a configuration, or one that the
 * command line describes. Further options say which cluster's backups there are meant.
 */
#ifndef SR_CLIENT_CLI_BACKUP_SOURCE_H
#define SR_CLIENT_CLI_BACKUP_SOURCE_H

#include <getopt.h>

#include "base/err.h"
#include "node/config/config.h"
#include "storage/backup/restore/plan.h"
#include "storage/backup/restore/subject_keys.h"
#include "storage/target/target.h"

/* What getopt_long returns for the options that these commands share. */
enum source_option {
    SOURCE_FROM = 256,
    SOURCE_TARGET,
    SOURCE_ENDPOINT,
    SOURCE_REGION,
    SOURCE_CA_FILE,
    SOURCE_CREDENTIALS_FILE,
    SOURCE_PROFILE,
    SOURCE_PROXY,
    SOURCE_VIRTUAL_HOST,
    SOURCE_CLUSTER,
    SOURCE_SIGNED_BY,
    SOURCE_KEYS_FROM,
    SOURCE_KEYS_RECOVERY_KEY,
    SOURCE_KEYS_SIGNED_BY,
    SOURCE_OPTION_END /* a command's own options begin here */
};
/* clang-format off */
#define SOURCE_OPTIONS                                                                             \
    {"from", required_argument, NULL, SOURCE_FROM},                                                \
    {"target", required_argument, NULL, SOURCE_TARGET},                                            \
    {"endpoint", required_argument, NULL, SOURCE_ENDPOINT},                                        \
    {"region", required_argument, NULL, SOURCE_REGION},                                            \
    {"ca-file", required_argument, NULL, SOURCE_CA_FILE},                                          \
    {"credentials-file", required_argument, NULL, SOURCE_CREDENTIALS_FILE},                        \
    {"profile", required_argument, NULL, SOURCE_PROFILE},                                          \
    {"proxy", required_argument, NULL, SOURCE_PROXY},                                              \
    {"virtual-host", no_argument, NULL, SOURCE_VIRTUAL_HOST},                                      \
    {"cluster", required_argument, NULL, SOURCE_CLUSTER},                                          \
    {"keys-from", required_argument, NULL, SOURCE_KEYS_FROM},                                      \
    {"keys-recovery-key", required_argument, NULL, SOURCE_KEYS_RECOVERY_KEY},                      \
    {"keys-signed-by", required_argument, NULL, SOURCE_KEYS_SIGNED_BY},                            \
    {"signed-by", required_argument, NULL, SOURCE_SIGNED_BY}
/* clang-format on */
/* Their part of --help. */
extern const char source_help[];

/* What the options say. Zero-initialised is valid, and texts are borrowed. */
struct source {
    const char *command; /* for messages */
    struct sr_target_config flags;
    const char *target;     /* its name in the configuration */
    bool ignore_rate_limit; /* ignore bytes_per_second of the configuration */
    uint64_t cluster_id;
    const char *signed_by;
    const char *keys_from;
    const char *keys_recovery_key;
    struct sr_recovery_private *key;   /* read from that file */
    struct sr_subject_source subjects; /* complete once the target is open */
};

/* Take @option if it is one of SOURCE_OPTIONS. 1: taken. 0: it is not one of them. -1: its value is
 * wrong, which is told on standard error. */
int source_parse_option(struct source *source, int option, const char *value);
/* Open the target. @config may be NULL. If it has a target with the same URL, its settings are
 * used, except for those that options give. The process ignores SIGPIPE from now on. SR_INVALID: no
 * target is named, or two are. Other errors are those of sr_target_open. */
int source_open(struct source *source, const struct sr_config *config, struct sr_target **ret,
                struct sr_err *err);
/* The same, @count times, for as many threads. On failure @list has none. Each of them asks for its
 * credentials when it is first used: a command that prints credentials runs @count times. */
int source_open_all(struct source *source, const struct sr_config *config, struct sr_target **list,
                    size_t count, struct sr_err *err);
/* Release what those two have opened for the subjects' keys. */
void source_close(struct source *source);
/* Put the cluster and the signing key that options name into @options. */
void source_set_plan_options(const struct source *source, struct sr_restore_options *options);

#endif
