/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom backup check-target`. It resolves the target's settings, tests the
 * location of the backups and that of the subject keys, and prints what they can guarantee.
 */
#include <signal.h>

#include "base/alloc.h"
#include "base/json/object.h"
#include "base/rfc3339.h"
#include "cli/backup/check/guarantees.h"
#include "cli/backup/source.h"
#include "cli/util/output.h"
#include "node/config/backup.h"
#include "proto/message.h"

#define REGIONS_MAX 16
#define NOT_VISIBLE                                                                                \
    "replication, lifecycle rules, the provider's own backups, file system snapshots, and later "  \
    "changes of settings"

static atomic_bool interrupted;

struct check {
    struct sr_policy policy; /* from --policy */
    const char *regions[REGIONS_MAX];
    struct check_location locations[2]; /* of the backups, and then of the subject keys */
    size_t count;
    struct check_cluster cluster;
};

/* ---- Settings ---- */

static int select_target(struct command_context *ctx, const struct source *source,
                         struct check *check, struct sr_config_target *ret)
{
    const struct sr_config *config = option_is_set(ctx, "--config") ? command_config(ctx) : NULL;
    const char *path = option_text(ctx, "--policy", NULL);
    if (path == NULL) {
        return source_select(source, config != NULL ? config->backup : NULL, ret, &ctx->err);
    }
    SR_TRY(sr_config_load_policy(path, &check->policy, &ctx->err));
    SR_AUTO_PTR(sr_free)
    struct sr_config_backup *backup = sr_config_backup_with_access(
        check->policy.backup, config != NULL ? config->target_access : NULL,
        config != NULL ? config->target_access_count : 0);
    return source_select(source, backup, ret, &ctx->err);
}

static int apply_options(struct command_context *ctx, struct check *check,
                         struct sr_target_config *settings)
{
    const char *mode = option_text(ctx, "--object-lock-mode", NULL);
    settings->resource_group = option_text(ctx, "--resource-group", settings->resource_group);
    for (size_t i = 0; i < REGIONS_MAX && option_at(ctx, "--allowed-region", i) != NULL; i++) {
        check->regions[i] = option_at(ctx, "--allowed-region", i);
        settings->allowed_regions = check->regions;
        settings->allowed_regions_count = i + 1;
    }
    if (mode == NULL) {
        return SR_OK;
    }
    if (strcmp(mode, "governance") == 0) {
        settings->object_lock_mode = SR_TARGET_LOCK_GOVERNANCE;
    } else if (strcmp(mode, "compliance") == 0) {
        settings->object_lock_mode = SR_TARGET_LOCK_COMPLIANCE;
    } else {
        return sr_err_set(&ctx->err, SR_INVALID,
                          "--object-lock-mode %s: must be governance or compliance", mode);
    }
    return SR_OK;
}

/* Fails only for invalid settings. The tests report any other error. */
static int validate(const struct sr_config_target *target, struct sr_err *err)
{
    struct sr_target *backups = NULL, *keys = NULL;
    bool is_invalid = sr_target_open(&target->settings, &backups, err) == SR_INVALID ||
                      sr_config_open_subject_keys(target, &keys, err) == SR_INVALID;
    sr_target_close(backups);
    sr_target_close(keys);
    return is_invalid ? SR_INVALID : SR_OK;
}

static void add_location(const struct command_context *ctx, struct check *check,
                         struct sr_target_config settings)
{
    struct check_location *location = &check->locations[check->count++];
    /* A folder that only root can read would fail the listings of a running cluster. */
    settings.file_owner = source_directory_owner(settings.url);
    location->settings = settings;
    location->waits_for_lock = !option_is_set(ctx, "--no-wait");
    location->interrupted = &interrupted;
}

/* A bare URL shows nothing about the policy, so its keys may have the default lock. */
static uint64_t key_lock_ms(struct command_context *ctx, const struct check *check,
                            const struct sr_config_target *target)
{
    if (target->name == NULL) {
        return sr_config_keys_are_in_directory(target) ? 0 : SR_KEY_LOCK_MS_DEFAULT;
    }
    return sr_config_key_lock_ms(option_is_set(ctx, "--policy") ? check->policy.backup
                                                                : command_config(ctx)->backup,
                                 target);
}

static int prepare(struct command_context *ctx, const struct source *source, struct check *check)
{
    struct sr_config_target target = {0};
    SR_TRY(select_target(ctx, source, check, &target));
    SR_TRY(apply_options(ctx, check, &target.settings));
    const char *keys_url = option_text(ctx, "--subject-keys-url", target.subject_keys_url);
    target.subject_keys_url = sr_unconst(keys_url);
    SR_TRY(validate(&target, &ctx->err));
    add_location(ctx, check, target.settings);
    uint64_t keys_ms = key_lock_ms(ctx, check, &target);
    if (keys_url != NULL) {
        struct sr_target_config keys = sr_target_config_for_url(target.settings, keys_url);
        keys.object_lock_mode =
            keys_ms > 0 ? target.settings.object_lock_mode : SR_TARGET_LOCK_NONE;
        add_location(ctx, check, keys);
    }
    /* A bucket's address usually means the same everywhere, so it gets no advice to test that. */
    if (option_is_set(ctx, "--config") || sr_target_is_local(target.settings.url)) {
        check_cluster_fetch(ctx, target.settings.url, &check->cluster);
        check->locations[0].cluster = &check->cluster;
    }
    check->locations[0].backup_lock_ms = sr_config_backup_lock_ms(&target);
    check->locations[0].key_lock_ms = check->locations[check->count - 1].key_lock_ms = keys_ms;
    check->locations[0].has_backups = true;
    check->locations[check->count - 1].has_keys = true;
    return SR_OK;
}

/* ---- Output ---- */

/* Prints a row in text mode, and returns it as a new JSON object. */
static json_t *report_row(const char *name, const char *result, const char *text)
{
    output_result(NULL, "  %-15s %-13s %s\n", name, result, text);
    return json_pack("{ss ss so}", "name", name, "result", result, "text", sr_json_string(text));
}

static json_t *report_left(const struct sr_target_object *copy)
{
    char until[SR_RFC3339_CHARS];
    bool expires = copy->copy == SR_TARGET_COPY_SOFT_DELETED;
    uint64_t until_ms = expires ? copy->expires_ms : copy->retain_until_ms;
    sr_rfc3339_text(until_ms, until);
    output_result(NULL, "  left behind: %s of %s; ", sr_target_copy_text(copy->copy), copy->name);
    if (expires || until_ms != 0) {
        output_result(NULL, "%s %s\n", expires ? "it expires at" : "delete it after", until);
    } else {
        output_result(NULL, "delete it when the bucket permits that\n");
    }
    return json_pack("{ss ss ss?}", "object", copy->name, "copy", sr_target_copy_text(copy->copy),
                     "until", until_ms != 0 ? until : NULL);
}

static json_t *report_location(const struct check_location *location)
{
    static const char *const outcomes[] = {[CHECK_NOT_TESTED] = "not tested",
                                           [CHECK_NOT_OBSERVED] = "not observed",
                                           [CHECK_OK] = "ok",
                                           [CHECK_DELAYED] = "delayed",
                                           [CHECK_FAILED] = "failed"};
    json_t *object = json_pack("{so ss}", "url", sr_json_string(location->settings.url), "folder",
                               location->folder);
    json_t *tests = sr_json_set_array(object, "tests"), *left = sr_json_set_array(object, "left");
    output_result(NULL, "%s%s\n", location->settings.url,
                  location->has_backups ? "" : " (subject keys)");
    for (size_t i = 0; i < CHECK_TEST_COUNT; i++) {
        const struct check_result *result = &location->results[i];
        if (result->name != NULL) {
            json_array_append_new(
                tests, report_row(result->name, outcomes[result->outcome], result->text));
        }
    }
    for (size_t i = 0; i < location->left.count; i++) {
        json_array_append_new(left, report_left(&location->left.list[i]));
    }
    if (location->cleanup_err.status != SR_OK) {
        sr_json_set_text(object, "cleanup_error", location->cleanup_err.text);
        output_result(NULL, "  test objects may remain in %s: %s\n", location->folder,
                      location->cleanup_err.text);
    }
    output_result(NULL, "\n");
    return object;
}

/* Appends to the array @rows. Returns the name of the first guarantee that needs attention, or
 * NULL. */
static const char *report_guarantees(const struct check *check, json_t *rows)
{
    static const char *const conclusions[] = {[GUARANTEE_YES] = "yes",
                                              [GUARANTEE_LIMITED] = "limited",
                                              [GUARANTEE_UNKNOWN] = "unknown",
                                              [GUARANTEE_NO] = "no"};
    struct guarantee all[GUARANTEE_COUNT];
    const char *unmet = NULL;
    guarantees_conclude(&check->locations[0], &check->locations[check->count - 1], all);
    output_result(NULL, "Guarantees\n");
    for (const struct guarantee *one = all; one < all + GUARANTEE_COUNT; one++) {
        json_t *row = report_row(one->name, conclusions[one->conclusion],
                                 one->duration[0] != 0 ? one->duration : one->text);
        sr_json_set_bool(row, "needs_attention", one->needs_attention);
        if (one->remedy != NULL) {
            sr_json_set_text(row, "remedy", one->remedy);
            output_result(NULL, "%32s%s\n", "", one->remedy);
        }
        json_array_append_new(rows, row);
        unmet = unmet == NULL && one->needs_attention ? one->name : unmet;
    }
    return unmet;
}

/* ---- The command ---- */

static void on_signal(int number)
{
    (void)number;
    atomic_store(&interrupted, true);
}

static int run_tests(const struct command_context *ctx, struct check *check)
{
    /* With SA_RESETHAND, a second signal exits at once. */
    struct sigaction action = {.sa_handler = on_signal,
                               .sa_flags = (int)(SA_RESTART | SA_RESETHAND)};
    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
    (void)sigaction(SIGPIPE, &(struct sigaction){.sa_handler = SIG_IGN}, NULL);
    json_t *report = json_object(), *locations = sr_json_set_array(report, "locations");
    bool is_incomplete = false;
    for (size_t i = 0; i < check->count; i++) {
        check_location_run(&check->locations[i]);
        json_array_append_new(locations, report_location(&check->locations[i]));
        is_incomplete |= check->locations[i].is_incomplete;
    }
    const char *unmet = report_guarantees(check, sr_json_set_array(report, "guarantees"));
    sr_json_set_bool(report, "complete", !is_incomplete);
    sr_json_set_text(report, "not_visible", NOT_VISIBLE);
    output_result(report, "\nThis check cannot see " NOT_VISIBLE ".\n");
    (void)fflush(stdout);
    if (is_incomplete) {
        return atomic_load(&interrupted)
                   ? output_failure(ctx->command, EXIT_FAILED, "run it again",
                                    "the check was interrupted")
                   : output_failure(ctx->command, EXIT_FAILED,
                                    "check the URL, the credentials, and the network",
                                    "the check could not be completed");
    }
    return unmet == NULL ? EXIT_DONE
                         : output_failure(ctx->command, EXIT_UNHEALTHY,
                                          "see \"Checking a target\" in docs/operations/targets.md",
                                          "the target is not shown to guarantee %s", unmet);
}

static int run_check_target(struct command_context *ctx)
{
    struct source source = {0};
    if (source_parse(ctx, &source) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    SR_AUTO_PTR(sr_free) struct check *check = sr_zalloc(sizeof(*check));
    int code = prepare(ctx, &source, check) == SR_OK ? run_tests(ctx, check)
                                                     : command_usage(ctx, "%s", ctx->err.text);
    sr_policy_close(&check->policy);
    return code;
}

const struct command check_target_commands[] = {
    COMMAND(
        "backup check-target", "", run_check_target,
        "test what a bucket or directory can guarantee",
        "Stores, reads, and deletes test objects at a target, and reports whether it supports "
        "backups, pruning, erasure, immutability, and residency. "
        "Needs no cluster, and is safe beside a running one: it uploads at most 16 MiB to a new "
        "folder, and lists whatever it cannot delete again. "
        "With object lock, it locks one byte for 15 seconds. Use the same credentials as the "
        "nodes. With --config, it also checks that this machine sees the backups of a running "
        "cluster.\n"
        "Exits with 8 if a guarantee that the target's settings call for is not shown, and with 1 "
        "if the check could not be completed.\n"
        "    strongroom backup check-target --policy policy.yaml --target paris",
        OPTIONS(
            OPTION("--from URL", "the location to test: " SR_TARGET_URL_FORMS),
            OPTION("--target NAME", "instead of --from, a target of --policy or --config"),
            OPTION("--config FILE", "read the target's settings from a node's configuration"),
            OPTION("--policy FILE", "use this policy instead of the configuration's initial one"),
            OPTION("--subject-keys-url URL", "a separate location of the subject keys"),
            OPTION("--object-lock-mode MODE", "test locks: governance or compliance"),
            OPTION("--no-wait", "leave the locked test object instead of waiting to delete it"),
            OPTION("--allowed-region NAME",
                   "verify --region, which must be one of these; repeatable",
                   .max_count = REGIONS_MAX),
            OPTION("--resource-group ID",
                   "for --allowed-region on Azure: /subscriptions/ID/resourceGroups/NAME"),
            OPTION("--profile NAME", "profile in the S3 credentials file")),
        bucket_options),
    {0}};
