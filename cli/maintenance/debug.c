/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom node debug`, which writes a directory for a bug report. It never opens the
 * database, the Raft log, or a master key. A section that fails is reported, and the others are
 * still collected.
 */
#include "cli/maintenance/debug.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "cli/core/command.h"
#include "cli/util/input.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "node/config/redact.h"

struct report {
    const char *config_path;
    const char *path;
    char *log_path;
    struct sr_config_tls client_tls;
    int64_t pid;
    int64_t seconds;
    int dir_fd; /* of the directory at `path` */
    struct sr_err
        write_err;         /* the first failure to write a file, after which no more are written */
    struct sr_buf section; /* the section that is being collected */
    struct sr_err err;     /* of that section */
    struct sr_buf missing;
};

/* Writes report->section to the new file @name. The command usually runs as root, so the name is
 * relative to the open directory: a user who replaces the path during the collection must not be
 * able to redirect the files. */
static int write_section(const struct report *report, const char *name, struct sr_err *err)
{
    int fd = openat(report->dir_fd, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int error = fd < 0 ? errno : -sr_file_pwrite(fd, report->section.data, report->section.size, 0);
    if (fd >= 0 && close(fd) != 0 && error == 0) {
        error = errno;
    }
    return error == 0 ? SR_OK : sr_err_errno(err, SR_IO, error, "%s/%s", report->path, name);
}

/* Moves report->section, which was collected with @status, into the file @name. */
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
    if (section->size > 0 && report->write_err.status == SR_OK) {
        (void)write_section(report, name, &report->write_err);
    }
    sr_buf_clear(section);
}

/* Adds the NULL-terminated files @names of @dir as sections whose names start with @prefix. */
static void add_files(struct report *report, const char *prefix, const char *dir,
                      const char *const *names)
{
    for (; *names != NULL; names++) {
        char name[48];
        const char *path = SR_PATH(dir, *names);
        snprintf(name, sizeof(name), "%s-%s.txt", prefix, *names);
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

static int write_report(struct report *report, const struct sr_config *config)
{
    /* An existing directory is rejected, because other users may be able to read it, and its files
     * would be shared as part of the report. */
    if (mkdir(report->path, 0700) != 0) {
        return sr_err_errno(&report->write_err, SR_IO, errno, "create %s", report->path);
    }
    report->dir_fd = open(report->path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (report->dir_fd < 0) {
        return sr_err_errno(&report->write_err, SR_IO, errno, "open %s", report->path);
    }
    progress_show("collecting diagnostics");
    add_all(report, config);
    close(report->dir_fd);
    return report->write_err.status;
}

static int run_debug(struct command_context *ctx)
{
    struct report report = {.config_path = option_text(ctx, "--config", NULL),
                            .path = option_text(ctx, "--out", "strongroom-debug"),
                            .log_path = option_at(ctx, "--log", 0),
                            .client_tls = {.certificate = option_at(ctx, "--cert", 0),
                                           .private_key = option_at(ctx, "--key", 0)},
                            .pid = option_number(ctx, "--pid", 0),
                            .seconds = option_number(ctx, "--timeout", 10)};
    if (write_report(&report, command_config(ctx)) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, "specify a new directory with --out", "%s",
                              report.write_err.text);
    }
    output_result(json_pack("{ss ss}", "type", "created", "directory", report.path),
                  "created  %s; it names your machines, so review it before you share it\n",
                  report.path);
    return EXIT_DONE;
}

const struct command debug_commands[] = {
    COMMAND(
        "node debug", "", run_debug, "collect diagnostics for a bug report",
        "Writes a directory with this node's configuration without secrets, log, metrics, status, "
        "versions, and stacks. It never contains keys or values of records. The node may be "
        "running, hung, or stopped. Stacks require root. Reports what could not be collected.",
        config_options,
        OPTIONS(
            OPTION("--out DIR", "the directory to create (default: strongroom-debug)"),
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
