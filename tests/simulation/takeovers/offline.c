/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs `strongroom takeover restore` and `strongroom takeover recover`, from their command lines
 * on.
 */
#include <inttypes.h>
#include <stdio.h>

#include "cli/commands.h"
#include "cli/offline/takeover.h"
#include "node/datadir/from_recovery_source.h"
#include "tests/simulation/takeovers/history.h"

#define WORDS_MAX 24

struct command_line {
    char *words[WORDS_MAX + 1];
    int count;
};

static void add(struct command_line *line, const char *first, const char *second)
{
    sr_check(line->count + 2 <= WORDS_MAX);
    line->words[line->count++] = sr_strdup(first);
    line->words[line->count++] = sr_strdup(second);
}

static void add_restore(struct command_line *line, const struct takeover_run *run)
{
    char text[32];
    world_trace("it restores cluster %016" PRIx64 " at revision %" PRId64 " from %s",
                run->cluster_id, run->at_revision, target_names[run->target]);
    add(line, "backup", "restore");
    add(line, "--from", target_urls[run->target]);
    add(line, "--recovery-key", MACHINES_FILE("recovery-1.key"));
    add(line, "--parallel", "2");
    if (run->cluster_id != 0) {
        (void)snprintf(text, sizeof(text), "%016" PRIx64, run->cluster_id);
        add(line, "--cluster", text);
    }
    if (run->at_revision != 0) {
        (void)snprintf(text, sizeof(text), "%" PRId64, run->at_revision);
        add(line, "--at", text);
    }
}

static void add_recovery(struct command_line *line, const struct takeover_run *run)
{
    char text[2 * PATH_BYTES + 1];
    world_trace("it recovers from machine %u", run->disk->number);
    (void)snprintf(text, sizeof(text), "%s=%s", run->disk->data_dir, MACHINES_FILE("master.key"));
    add(line, "cluster", "recover");
    add(line, "--from-dir", text);
    add(line, "--takeover-key", MACHINES_FILE("recovery-1.key"));
}

void *offline_run(void *arg)
{
    struct takeover_run *run = arg;
    struct command_line line = {0};
    struct command_context *ctx = sr_zalloc(sizeof(*ctx));
    if (run->kind == TAKEOVER_RESTORE) {
        add_restore(&line, run);
    } else {
        add_recovery(&line, run);
    }
    add(&line, "--config", run->machine->config_path);
    add(&line, "--takeover-key", MACHINES_FILE("recovery-2.key"));
    add(&line, "--accept", "unused"); /* it skips the early consent, which is only a shortcut */
    parse_words(ctx, line.words, line.count);
    sr_check(parse_validate(ctx) == EXIT_DONE && command_prepare(ctx) == EXIT_DONE);
    int code = ctx->definition->run(ctx);
    command_close(ctx);
    world_trace("the command on machine %u exits with %d", run->machine->number, code);
    if (code != EXIT_DONE) {
        world_count(COUNT_FAILED_TAKEOVERS);
    }
    run->machine->power_on_ms =
        world.now_ms + (world.has_faults && world_chance(4) ? world_random(10000) : 0);
    process_kill(run->process);
    return NULL;
}

/* Only notes the parent, which a restore without --cluster chooses itself. */
WRAP_CHECKED(int, takeover_plan,
             (struct takeover * takeover, const struct command_context *ctx,
              const struct sr_config *config, const struct takeover_parent *parent,
              struct sr_err *err))
{
    struct takeover_run *run = process_current()->run;
    run->parent = history_find(parent->generation.cluster_id);
    sr_check(run->parent != NULL);
    run->parent_revision = run->at_revision != 0 ? run->at_revision : parent->revision;
    return __real_takeover_plan(takeover, ctx, config, parent, err);
}

/* As if the operator typed yes on a terminal. */
WRAP_CHECKED(int, losses_get_consent,
             (struct losses * losses, const char *accepted, struct sr_err *err))
{
    struct takeover_run *run = process_current()->run;
    (void)accepted;
    (void)err;
    operator_consent(run, losses->texts.data, losses->texts.size);
    losses->accepted_count = losses->count;
    if (run->steps_after_consent != 0) {
        run->process->steps_left = run->steps_after_consent;
    }
    return SR_OK;
}

/* It would connect to the members' addresses, and compare real file times with the virtual clock.
 */
WRAP_CHECKED(void, sr_recover_detect_live_members,
             (const struct sr_config *config, const struct sr_recovery_source *sources,
              size_t count, void (*report)(void *arg, const char *text), void *arg))
{
    (void)config;
    (void)sources;
    (void)count;
    (void)report;
    (void)arg;
}
