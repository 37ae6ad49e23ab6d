/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom debug: one archive for a bug report. It opens neither database nor log of the data
 * directory, and no master key. A part that fails is noted, and the others are still collected.
 */
#include "client/cli/maintenance/debug.h"

#include <archive.h>
#include <archive_entry.h>
#include <limits.h>
#include <string.h>
#include <time.h>

#include "client/cli/commands.h"
#include "client/cli/input.h"
#include "client/cli/newfile.h"
#include "client/cli/options.h"
#include "client/cli/output.h"
#include "node/config/redact.h"

#define COMMAND "strongroom debug"

struct report {
    const char *config_path;
    const char *path;
    char *log_path;
    struct sr_config_tls client_tls;
    int64_t pid;
    int64_t seconds;
    struct archive *archive;
    bool has_failed;
    struct sr_buf section; /* the one that is being collected */
    struct sr_err err;     /* of that part */
    struct sr_buf missing;
};

static void print_help(void)
{
    fputs("usage: strongroom debug --config FILE [OPTION]...\n"
          "\n"
          "Writes an archive about this machine's node, for a bug report: configuration without\n"
          "secrets, log, metrics, status, versions and stacks. Keys and values of records are\n"
          "never in it. The node may run, hang or be stopped. Stacks need root. Says what it\n"
          "could not collect.\n"
          "\n"
          "  --config FILE        the node's configuration\n"
          "  --out FILE           the new archive (default strongroom-debug.tar.gz)\n"
          "  --log FILE           the node's log (default: the journal of the unit strongroom)\n"
          "  --pid NUMBER         its process (default: the one that has locked data_dir)\n"
          "  --cert FILE          our certificate for the admin port (default: the port's own)\n"
          "  --key FILE           its private key\n"
          "  --timeout SECONDS    how long to wait for the log, and for each page (default "
          "10)\n" OUTPUT_HELP,
          stdout);
}

/* Move report->part, which was collected with @status, into the archive. */
static void add_section(struct report *report, const char *name, int status)
{
    char text[SR_ERR_TEXT_MAX + 64];
    struct sr_buf *section = &report->section;
    if (status != SR_OK) {
        snprintf(text, sizeof(text), "%s: %s\n", name, report->err.text);
        sr_buf_append(&report->missing, text, strlen(text));
        output_result(
            json_pack("{ss ss ss}", "type", "missing", "part", name, "reason", report->err.text),
            "%s  %s", section->size == 0 ? "missing" : "in part", text);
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

/* Add the files @names of @dir to the archive's @folder. The last name is NULL. */
static void add_files(struct report *report, const char *folder, const char *dir,
                      const char *const *names)
{
    for (; *names != NULL; names++) {
        char path[PATH_MAX];
        char name[48];
        snprintf(path, sizeof(path), "%s/%s", dir, *names);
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
                               "no process was found on %s; if the node runs, say --pid",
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
    struct sr_buf packed = {0};
    struct archive *archive = report->archive = archive_write_new();
    report->has_failed =
        archive_write_set_format_ustar(archive) != ARCHIVE_OK ||
        archive_write_add_filter_gzip(archive) != ARCHIVE_OK ||
        archive_write_set_bytes_in_last_block(archive, 1) != ARCHIVE_OK ||
        archive_write_open(archive, &packed, NULL, on_archive_write, NULL) != ARCHIVE_OK;
    add_all(report, config);
    int status = archive_write_free(archive) != ARCHIVE_OK || report->has_failed
                     ? sr_err_set(&report->err, SR_INTERNAL, "the archive could not be packed")
                     : sr_newfile_write(report->path, 0600, packed.data, packed.size, &report->err);
    sr_buf_close(&packed);
    return status;
}

static bool parse_option(struct report *report, int option, char *value)
{
    report->config_path = option == 'c' ? value : report->config_path;
    report->path = option == 'f' ? value : report->path;
    report->log_path = option == 'l' ? value : report->log_path;
    report->client_tls.certificate = option == 'C' ? value : report->client_tls.certificate;
    report->client_tls.private_key = option == 'K' ? value : report->client_tls.private_key;
    return (option != 'p' || text_to_number(value, 1, INT_MAX, &report->pid)) &&
           (option != 't' || text_to_number(value, 1, 600, &report->seconds));
}

int command_debug(int argc, char **argv)
{
    static const struct option options[] = {{"config", required_argument, NULL, 'c'},
                                            {"out", required_argument, NULL, 'f'},
                                            {"log", required_argument, NULL, 'l'},
                                            {"pid", required_argument, NULL, 'p'},
                                            {"cert", required_argument, NULL, 'C'},
                                            {"key", required_argument, NULL, 'K'},
                                            {"timeout", required_argument, NULL, 't'},
                                            {"help", no_argument, NULL, 'h'},
                                            OUTPUT_OPTIONS,
                                            {NULL, 0, NULL, 0}};
    struct report report = {.path = "strongroom-debug.tar.gz", .seconds = 10};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        if (option == '?') {
            return EXIT_USAGE;
        }
        if (!parse_option(&report, option, optarg)) {
            return output_failure(COMMAND, EXIT_USAGE, NULL, "%s",
                                  option == 'p' ? "--pid: not the number of a process"
                                                : "--timeout: not a number from 1 to 600");
        }
    }
    if (optind < argc || report.config_path == NULL) {
        return output_failure(COMMAND, EXIT_USAGE, NULL, "needs --config FILE, and no arguments");
    }
    struct sr_config *config = NULL;
    if (sr_config_load(report.config_path, &config, &report.err) != SR_OK) {
        return output_failure(COMMAND, EXIT_USAGE, "correct the configuration that --config names",
                              "%s", report.err.text);
    }
    int status = write_report(&report, config);
    sr_config_free(config);
    if (status != SR_OK) {
        return output_failure(COMMAND, EXIT_FAILED, "name a new file with --out", "%s",
                              report.err.text);
    }
    output_result(json_pack("{ss ss}", "type", "made", "file", report.path),
                  "made     %s; it names your machines, so read it before you pass it on\n",
                  report.path);
    return EXIT_DONE;
}
