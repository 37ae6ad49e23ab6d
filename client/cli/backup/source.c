/* SPDX-License-Identifier: Apache-2.0
 *
 * Settings come in two layers: those of the configuration's target, if one is meant, and over them
 * those that options give.
 */
#include "client/cli/backup/source.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/config/backup.h"
#include "storage/encryption/archive_key.h"

const char source_help[] =
    "  --from URL               where the snapshots are: s3://BUCKET/PREFIX or file:///DIR\n"
    "  --target NAME            instead of --from: a target of backup.targets in the\n"
    "                           configuration\n"
    "  --endpoint URL, --region NAME, --ca-file FILE, --credentials-file FILE,\n"
    "  --profile NAME, --proxy URL, --virtual-host\n"
    "                           settings for S3, if the configuration does not have them.\n"
    "                           Without a file, credentials come from AWS_ACCESS_KEY_ID,\n"
    "                           AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN in the\n"
    "                           environment, or else from the machine's AWS role\n"
    "  --cluster ID             which cluster is meant, if several have shipped there\n"
    "  --signed-by FINGERPRINT  ignore what another key has signed. Without this option,\n"
    "                           compare the fingerprint that is printed\n"
    "  --keys-from URL          where the subjects' keys are, if the target has a\n"
    "                           subject_keys_url\n"
    "  --keys-recovery-key FILE\n"
    "                           open them with this key: they are sealed for the newest\n"
    "                           recovery keys only\n"
    "  --keys-signed-by FINGERPRINT\n"
    "                           take those of a cluster that was made from this one\n";

/* ---- Options ---- */

static int reject_option(const struct source *source, const char *option, const char *value,
                         const char *what)
{
    fprintf(stderr, "strongroom %s: --%s %s: %s\n", source->command, option, value, what);
    return -1;
}

/* Leading zeros may be missing: `snapshot status --json` prints ids without them. */
static int parse_cluster_id(struct source *source, const char *value)
{
    char *end = NULL;
    errno = 0;
    unsigned long long id = strtoull(value, &end, 16);
    if (errno != 0 || *end != '\0' || id == 0 ||
        strspn(value, "0123456789abcdefABCDEF") != strlen(value)) {
        return reject_option(source, "cluster", value, "this must be up to 16 hexadecimal digits");
    }
    source->cluster_id = id;
    return 1;
}

int source_parse_option(struct source *source, int option, const char *value)
{
    switch (option) {
    case SOURCE_FROM:
        source->flags.url = value;
        return 1;
    case SOURCE_TARGET:
        source->target = value;
        return 1;
    case SOURCE_ENDPOINT:
        source->flags.endpoint = value;
        return 1;
    case SOURCE_REGION:
        source->flags.region = value;
        return 1;
    case SOURCE_CA_FILE:
        source->flags.ca_file = value;
        return 1;
    case SOURCE_CREDENTIALS_FILE:
        source->flags.credentials_file = value;
        return 1;
    case SOURCE_PROFILE:
        source->flags.profile = value;
        return 1;
    case SOURCE_PROXY:
        source->flags.proxy = value;
        return 1;
    case SOURCE_VIRTUAL_HOST:
        source->flags.virtual_host = true;
        return 1;
    case SOURCE_CLUSTER:
        return parse_cluster_id(source, value);
    case SOURCE_KEYS_FROM:
        source->keys_from = value;
        return 1;
    case SOURCE_KEYS_RECOVERY_KEY:
        source->keys_recovery_key = value;
        return 1;
    case SOURCE_KEYS_SIGNED_BY:
    case SOURCE_SIGNED_BY:
        if (!sr_is_fingerprint(value)) {
            return reject_option(source,
                                 option == SOURCE_SIGNED_BY ? "signed-by" : "keys-signed-by", value,
                                 "this must be SHA256: and 64 hexadecimal digits");
        }
        *(option == SOURCE_SIGNED_BY ? &source->signed_by : &source->subjects.signed_by) = value;
        return 1;
    default:
        return 0;
    }
}

/* ---- The target ---- */

static bool same_url(const char *a, const char *b)
{
    size_t size_a = strlen(a);
    size_t size_b = strlen(b);
    while (size_a > 0 && a[size_a - 1] == '/') {
        size_a--;
    }
    while (size_b > 0 && b[size_b - 1] == '/') {
        size_b--;
    }
    return size_a == size_b && memcmp(a, b, size_a) == 0;
}

/* The target of the configuration that is meant. NULL: none is. */
static const struct sr_config_target *find_target(const struct source *source,
                                                  const struct sr_config *config)
{
    const struct sr_config_backup *backup = config != NULL ? config->backup : NULL;
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        const struct sr_config_target *target = &backup->targets[i];
        if (source->target != NULL ? strcmp(target->name, source->target) == 0
                                   : same_url(target->url, source->flags.url)) {
            return target;
        }
    }
    return NULL;
}

/* Let the options in @flags replace settings in @config. */
static void apply_overrides(const struct sr_target_config *flags, struct sr_target_config *config)
{
    config->url = flags->url != NULL ? flags->url : config->url;
    config->endpoint = flags->endpoint != NULL ? flags->endpoint : config->endpoint;
    config->region = flags->region != NULL ? flags->region : config->region;
    config->ca_file = flags->ca_file != NULL ? flags->ca_file : config->ca_file;
    config->proxy = flags->proxy != NULL ? flags->proxy : config->proxy;
    config->virtual_host = flags->virtual_host || config->virtual_host;
    if (flags->credentials_file != NULL) {
        config->credentials_file = flags->credentials_file;
        config->credentials_command = NULL;
        config->profile = NULL;
    }
    config->profile = flags->profile != NULL ? flags->profile : config->profile;
}

/* Get the settings of the target, from options and configuration. */
static int resolve_target(const struct source *source, const struct sr_config *config,
                          struct sr_target_config *ret, struct sr_err *err)
{
    if ((source->target == NULL) == (source->flags.url == NULL)) {
        return sr_err_set(err, SR_INVALID, "either --from URL or --target NAME is needed");
    }
    const struct sr_config_target *found = find_target(source, config);
    if (found == NULL && source->target != NULL) {
        return sr_err_set(err, SR_INVALID, "the configuration has no offsite target %s",
                          source->target);
    }
    if (found != NULL) {
        *ret = sr_config_target_of(config->backup, found);
        /* This setting limits where archives are written, not where they are read. */
        ret->allowed_regions = NULL;
        ret->allowed_regions_count = 0;
        ret->bytes_per_second = source->ignore_rate_limit ? 0 : ret->bytes_per_second;
    }
    apply_overrides(&source->flags, ret);
    return SR_OK;
}

static int open_subjects(struct source *source, const struct sr_config_target *found,
                         const struct sr_target_config *target, struct sr_err *err)
{
    const char *url =
        source->keys_from == NULL && found != NULL ? found->subject_keys_url : source->keys_from;
    int status = SR_OK;
    if (url != NULL) {
        struct sr_target_config keys_config = sr_target_config_for_url(*target, url);
        status = sr_target_open(&keys_config, &source->subjects.target, err);
    }
    if (status == SR_OK && source->keys_recovery_key != NULL) {
        status = sr_recovery_private_read(source->keys_recovery_key, &source->key, err);
        source->subjects.key = source->key;
    }
    return status;
}

void source_close(struct source *source)
{
    sr_target_close(source->subjects.target);
    sr_recovery_private_free(source->key);
}

int source_open_all(struct source *source, const struct sr_config *config, struct sr_target **list,
                    size_t count, struct sr_err *err)
{
    struct sr_target_config target = {0};
    int status = resolve_target(source, config, &target, err);
    struct sigaction ignore = {.sa_handler = SIG_IGN};
    sigaction(SIGPIPE, &ignore, NULL);
    if (status == SR_OK) {
        status = open_subjects(source, find_target(source, config), &target, err);
    }
    size_t opened = 0;
    while (status == SR_OK && opened < count) {
        status = sr_target_open(&target, &list[opened], err);
        opened += status == SR_OK ? 1 : 0;
    }
    while (status != SR_OK && opened > 0) {
        sr_target_close(list[--opened]);
        list[opened] = NULL;
    }
    return status;
}

int source_open(struct source *source, const struct sr_config *config, struct sr_target **ret,
                struct sr_err *err)
{
    return source_open_all(source, config, ret, 1, err);
}

void source_set_plan_options(const struct source *source, struct sr_restore_options *options)
{
    options->cluster_id = source->cluster_id;
    options->signed_by = source->signed_by;
}
