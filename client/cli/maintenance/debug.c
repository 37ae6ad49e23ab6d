/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom node debug`, which writes an archive for a bug report. It never opens the
 * database, the Raft log, or a master key. A section that fails is reported, and the others are
 * still collected.
 */
#include "client/cli/maintenance/debug.h"

#include <archive.h>
#include <archive_entry.h>
#include <limits.h>
#include <string.h>
#include <time.h>

#include "base/file.h"
#include "client/cli/core/command.h"
#include "client/cli/util/input.h"
#include "client/cli/util/newfile.h"
#include "client/cli/util/output.h"
#include "client/cli/util/progress.h"
#include "node/config/redact.h"

struct report {
    const char *config_path;
    const char *path;
    char *log_path;
    struct sr_config_tls client_tls;
    int64_t pid;
    int64_t seconds;
    struct archive *archive;
    bool has_failed;
    struct sr_buf section; /* the section that is being collected */
    struct sr_err err;     /* of that section */
    struct sr_buf missing;
};

/* Moves report->section, which was collected with @status, into the archive. */
static void add_section(struct report *report, const char *name, int status)
{
    char text[SR_ERR_TEXT_MAX + 64];
    struct sr_buf *section = &report->section;
    if (status != SR_OK) {
        snprintf(text, sizeof(text), "%s: %s\n", name, report->err.text);
        sr_buf_append(&report->missing, text, strlen(text));
        output_result(
            json_pack("{ss ss ss}", "type", "missing", "section", name, "reason", report->err.text),
            "%s  %s", section->size == 0 ? "missing" : "partial", text);
    }
    if (section->size == 0) {
        return;
    }
    struct archive_entry *entry = archive_entry_new();
    snprintf(text, sizeof(text), "strongroom-debug/%s", name);
    archive_entry_set_pathname(entry, text);
    archive_entry_set_mode(entry, AE_IFREG | 0600);
    archive_entry_set_mtime(entry, time(NULL), 0);
    archive_entry_set_size(entry, (la_int64_t)section->size);
    report->has_failed |= archive_write_header(report->archive, entry) != ARCHIVE_OK ||
                          archive_write_data(report->archive, section->data, section->size) !=
                              (la_ssize_t)section->size;
    archive_entry_free(entry);
    sr_buf_clear(section);
}

/* Adds the NULL-terminated files @names of @dir to @folder of the archive. */
static void add_files(struct report *report, const char *folder, const char *dir,
                      const char *const *names)
{
    for (; *names != NULL; names++) {
        char name[48];
        const char *path = SR_PATH(dir, *names);
        snprintf(name, sizeof(name), "%s/%s", folder, *names);
        add_section(report, name,
                    input_read(path, DEBUG_BYTES_MAX, &report->section, &report->err));
    }
}

static void add_process(struct report *report, const char *data_dir)
{
    pid_t pid = report->pid != 0 ? (pid_t)report->pid : debug_find_node(data_dir);
    if (pid <= 0) {
        add_section(report, "stacks.txt",
                    sr_err_set(&report->err, SR_NOT_FOUND,
                               "no process has locked %s; if the node is running, use --pid",
                               data_dir));
        return;
    }
    char dir[32];
    snprintf(dir, sizeof(dir), "/proc/%d", pid);
    add_files(report, "process", dir, (const char *[]){"status", "limits", NULL});
    add_section(report, "stacks.txt", debug_stacks(pid, &report->section, &report->err));
}

static void add_all(struct report *report, const struct sr_config *config)
{
    static const char version[] = "strongroom " STRONGROOM_VERSION "\n";
    static const char *const pages[][2] = {{"status.json", "/status"}, {"metrics.txt", "/metrics"}};
    struct sr_buf *section = &report->section;
    unsigned seconds = (unsigned)report->seconds;
    sr_buf_append(section, version, strlen(version));
    add_section(report, "version.txt", SR_OK);
    add_section(report, "config.yaml",
                sr_config_redact(report->config_path, section, &report->err));
    for (size_t i = 0; i < sizeof(pages) / sizeof(pages[0]); i++) {
        add_section(
            report, pages[i][0],
            debug_page(config, &report->client_tls, pages[i][1], seconds, section, &report->err));
    }
    add_process(report, config->data_dir);
    add_section(report, "log.txt", debug_log(report->log_path, seconds, section, &report->err));
    add_files(report, "system", "/etc", (const char *[]){"os-release", NULL});
    add_files(report, "system", "/proc", (const char *[]){"version", "loadavg", "meminfo", NULL});
    sr_buf_close(section);
    *section = report->missing;
    add_section(report, "missing.txt", SR_OK);
    sr_buf_close(section);
}

static la_ssize_t on_archive_write(struct archive *archive, void *out, const void *data,
                                   size_t size)
{
    (void)archive;
    sr_buf_append(out, data, size);
    return (la_ssize_t)size;
}

static int write_report(struct report *report, const struct sr_config *config)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    struct archive *archive = report->archive = archive_write_new();
    report->has_failed =
        archive_write_set_format_ustar(archive) != ARCHIVE_OK ||
        archive_write_add_filter_gzip(archive) != ARCHIVE_OK ||
        archive_write_set_bytes_in_last_block(archive, 1) != ARCHIVE_OK ||
        archive_write_open(archive, &packed, NULL, on_archive_write, NULL) != ARCHIVE_OK;
    progress_show("collecting diagnostics");
    add_all(report, config);
    return archive_write_free(archive) != ARCHIVE_OK || report->has_failed
               ? sr_err_set(&report->err, SR_INTERNAL, "failed to build the archive")
               : sr_newfile_write(report->path, 0600, packed.data, packed.size, &report->err);
}

static int run_debug(struct command_context *ctx)
{
    struct report report = {.config_path = option_text(ctx, "--config", NULL),
                            .path = option_text(ctx, "--out", "strongroom-debug.tar.gz"),
                            .log_path = option_at(ctx, "--log", 0),
                            .client_tls = {.certificate = option_at(ctx, "--cert", 0),
                                           .private_key = option_at(ctx, "--key", 0)},
                            .pid = option_number(ctx, "--pid", 0),
                            .seconds = option_number(ctx, "--timeout", 10)};
    if (write_report(&report, command_config(ctx)) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, "specify a new file with --out", "%s",
                              report.err.text);
    }
    output_result(json_pack("{ss ss}", "type", "created", "file", report.path),
                  "created  %s; it names your machines, so review it before you share it\n",
                  report.path);
    return EXIT_DONE;
}

const struct command debug_commands[] = {
    COMMAND(
        "node debug", "", run_debug, "collect diagnostics for a bug report",
        "Writes an archive with this node's configuration without secrets, log, metrics, status, "
        "versions, and stacks. It never contains keys or values of records. The node may be "
        "running, hung, or stopped. Stacks require root. Reports what could not be collected.",
        config_options,
        OPTIONS(
            OPTION("--out FILE", "the archive to create (default: strongroom-debug.tar.gz)"),
            OPTION("--log FILE", "the node's log (default: the journal of the unit strongroom)",
                   .max_count = 1),
            OPTION("--pid NUMBER", "the node's process (default: the one that has locked data_dir)",
                   .min = 1, .max = INT_MAX),
            OPTION("--cert FILE", "client certificate for the admin port (default: the port's own)",
                   .max_count = 1),
            OPTION("--key FILE", "private key of that certificate", .max_count = 1),
            OPTION("--timeout SECONDS", "timeout for the log and for each page (default: 10)",
                   .min = 1, .max = 600))),
    {0}};
