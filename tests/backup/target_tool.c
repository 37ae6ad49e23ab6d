/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs one operation on a backup target and prints the result, for tests and manual use.
 *
 *   target_tool URL [NAME=VALUE ...] COMMAND [ARGUMENT ...]
 *
 *   put OBJECT FILE [CHUNK_BYTES]    uploads FILE in chunks of that size
 *   get OBJECT FILE [OFFSET [SIZE]]
 *   head OBJECT | list PREFIX | remove OBJECT | probe | probe-writing | clean AGE_MS [PREFIX]
 *   versions PREFIX | hidden PREFIX [AFTER] | remove-unchecked OBJECT
 *   readable PREFIX [AFTER] | get-oldest OBJECT FILE | extend-lock OBJECT UNTIL_MS
 *   check-deletion [PREFIX]          prints "deletion OUTCOME TEXT"
 *
 * NAME=VALUE sets a field of struct sr_target_config or struct sr_target_put_options;
 * allowed_regions is comma-separated. The output is one line "object NAME SIZE MODIFIED_MS
 * RETAIN_UNTIL_MS EXPIRES_MS COPY" per object, then "stats REQUESTS RETRIES SENT RECEIVED", the
 * status name, and the error message if there is one. Exits with 0 on success, 1 on failure, and 2
 * on bad usage.
 */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "storage/target/deletion_check.h"
#include "storage/target/target.h"
#include "storage/target/versions.h"

#define REGIONS_MAX 8

struct tool {
    struct sr_target_config config;
    struct sr_target_put_options options;
    const char *regions[REGIONS_MAX];
    char **arguments;
    int argument_count;
    struct sr_target *target;
};

static struct sr_target *to_cancel;

static const char *const status_names[] = {
#define X(name, text) #name,
    SR_STATUS(X)
#undef X
};

static const char *const copy_names[] = {
    [SR_TARGET_COPY_CURRENT] = "current",           [SR_TARGET_COPY_VERSION] = "version",
    [SR_TARGET_COPY_SNAPSHOT] = "snapshot",         [SR_TARGET_COPY_UNFINISHED] = "unfinished",
    [SR_TARGET_COPY_SOFT_DELETED] = "soft-deleted",
};

static const char *const deletion_names[] = {
    [SR_DELETION_PERMANENT] = "permanent",
    [SR_DELETION_DELAYED] = "delayed",
    [SR_DELETION_REJECTED] = "rejected",
    [SR_DELETION_UNVERIFIED] = "unverified",
};

static void bad_usage(const char *what)
{
    fprintf(stderr, "target_tool: %s\n", what);
    exit(2);
}

/* ---- Configuration ---- */

static const char **text_field(struct tool *tool, const char *name)
{
    struct sr_target_config *config = &tool->config;
    const struct {
        const char *name;
        const char **field;
    } fields[] = {
        {"region", &config->region},
        {"endpoint", &config->endpoint},
        {"credentials_file", &config->credentials_file},
        {"credentials_command", &config->credentials_command},
        {"profile", &config->profile},
        {"storage_class", &config->storage_class},
        {"acl", &config->acl},
        {"sse_kms_key", &config->sse_kms_key},
        {"proxy", &config->proxy},
        {"ca_file", &config->ca_file},
        {"resource_group", &config->resource_group},
    };
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        if (strcmp(fields[i].name, name) == 0) {
            return fields[i].field;
        }
    }
    return NULL;
}

static bool set_number(struct tool *tool, const char *name, unsigned long long value)
{
    struct sr_target_config *config = &tool->config;
    if (strcmp(name, "bytes_per_second") == 0) {
        config->bytes_per_second = value;
    } else if (strcmp(name, "part_bytes") == 0) {
        config->part_bytes = value;
    } else if (strcmp(name, "upload_concurrency") == 0) {
        config->upload_concurrency = (unsigned)value;
    } else if (strcmp(name, "connect_timeout_ms") == 0) {
        config->connect_timeout_ms = (unsigned)value;
    } else if (strcmp(name, "stall_timeout_ms") == 0) {
        config->stall_timeout_ms = (unsigned)value;
    } else if (strcmp(name, "max_attempts") == 0) {
        config->max_attempts = (unsigned)value;
    } else if (strcmp(name, "object_lock_mode") == 0) {
        config->object_lock_mode = (enum sr_target_lock)value;
    } else if (strcmp(name, "sse") == 0) {
        config->sse = (enum sr_target_sse)value;
    } else if (strcmp(name, "checksum_sha256") == 0) {
        config->checksum_sha256 = value != 0;
    } else if (strcmp(name, "virtual_host") == 0) {
        config->virtual_host = value != 0;
    } else if (strcmp(name, "retain_until_ms") == 0) {
        tool->options.retain_until_ms = value;
    } else if (strcmp(name, "expected_bytes") == 0) {
        tool->options.expected_bytes = value;
    } else if (strcmp(name, "single_request_bytes") == 0) {
        tool->options.single_request_bytes = value;
    } else if (strcmp(name, "replace") == 0) {
        tool->options.replace = value != 0;
    } else {
        return false;
    }
    return true;
}

static void set_field(struct tool *tool, char *text)
{
    char *value = strchr(text, '=');
    *value++ = 0;
    const char **field = text_field(tool, text);
    if (field != NULL) {
        *field = value;
    } else if (strcmp(text, "allowed_regions") == 0) {
        for (char *region = strtok(value, ","); region != NULL; region = strtok(NULL, ",")) {
            if (tool->config.allowed_regions_count == REGIONS_MAX) {
                bad_usage("too many regions");
            }
            tool->regions[tool->config.allowed_regions_count++] = region;
        }
        tool->config.allowed_regions = tool->regions;
    } else if (!set_number(tool, text, strtoull(value, NULL, 10))) {
        bad_usage(text);
    }
}

static const char *argument(const struct tool *tool, int index, const char *otherwise)
{
    if (index < tool->argument_count) {
        return tool->arguments[index];
    }
    if (otherwise == NULL) {
        bad_usage("an argument is missing");
    }
    return otherwise;
}

static uint64_t number(const struct tool *tool, int index, const char *otherwise)
{
    return strtoull(argument(tool, index, otherwise), NULL, 10);
}

/* ---- Commands ---- */

static int show(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    (void)arg;
    (void)err;
    printf("object %s %llu %llu %llu %llu %s\n", object->name, (unsigned long long)object->size,
           (unsigned long long)object->modified_ms, (unsigned long long)object->retain_until_ms,
           (unsigned long long)object->expires_ms, copy_names[object->copy]);
    return SR_OK;
}

static int write_all(struct sr_target_put *put, int fd, size_t piece_bytes, struct sr_err *err)
{
    char *piece = sr_alloc(piece_bytes);
    int status = SR_OK;
    ssize_t got;
    while (status == SR_OK && (got = read(fd, piece, piece_bytes)) > 0) {
        status = sr_target_put_write(put, piece, (size_t)got, err);
    }
    sr_free(piece);
    return status;
}

static int do_put(struct tool *tool, struct sr_err *err)
{
    struct sr_target_put *put = NULL;
    struct sr_target_object object = {0};
    int fd = open(argument(tool, 2, NULL), O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        bad_usage("no such file");
    }
    int status =
        sr_target_put_begin(tool->target, argument(tool, 1, NULL), &tool->options, &put, err);
    if (status == SR_OK) {
        status = write_all(put, fd, number(tool, 3, "1048576"), err);
        if (status == SR_OK) {
            status = sr_target_put_finish(put, &object, err);
        } else {
            sr_target_put_abort(put);
        }
    }
    close(fd);
    return status == SR_OK ? show(NULL, &object, err) : status;
}

static int on_bytes(void *arg, const void *data, size_t size, struct sr_err *err)
{
    return fwrite(data, 1, size, arg) == size ? SR_OK : sr_err_set(err, SR_IO, "cannot write");
}

static int do_get(struct tool *tool, struct sr_err *err)
{
    FILE *out = fopen(argument(tool, 2, NULL), "we");
    if (out == NULL) {
        bad_usage("cannot write the file");
    }
    int status = sr_target_get(tool->target, argument(tool, 1, NULL), number(tool, 3, "0"),
                               number(tool, 4, "0"), on_bytes, out, err);
    if (fclose(out) != 0 && status == SR_OK) {
        status = sr_err_set(err, SR_IO, "cannot write");
    }
    return status;
}

static int get_version(void *arg, struct sr_err *err)
{
    return do_get(arg, err);
}

static int do_check_deletion(struct tool *tool, struct sr_err *err)
{
    struct sr_deletion_check check;
    SR_TRY(sr_target_check_deletion(tool->target, argument(tool, 1, ""), &check, err));
    printf("deletion %s %s\n", deletion_names[check.outcome], check.text);
    return SR_OK;
}

static int run(struct tool *tool, struct sr_err *err)
{
    struct sr_target_object object = {0};
    uint64_t count = 0;
    const char *command = argument(tool, 0, NULL);
    int status = SR_OK;
    if (strcmp(command, "put") == 0) {
        status = do_put(tool, err);
    } else if (strcmp(command, "get") == 0) {
        status = do_get(tool, err);
    } else if (strcmp(command, "get-oldest") == 0) {
        status = sr_target_try_versions(tool->target, argument(tool, 1, NULL), SR_OLDEST_FIRST,
                                        get_version, tool, err);
    } else if (strcmp(command, "extend-lock") == 0) {
        status = sr_target_extend_lock(tool->target, argument(tool, 1, NULL), number(tool, 2, NULL),
                                       err);
    } else if (strcmp(command, "readable") == 0) {
        status = sr_target_list_readable(tool->target, argument(tool, 1, ""),
                                         tool->argument_count > 2 ? tool->arguments[2] : NULL, show,
                                         NULL, err);
    } else if (strcmp(command, "list") == 0) {
        status = sr_target_list(tool->target, argument(tool, 1, ""), show, NULL, err);
    } else if (strcmp(command, "versions") == 0) {
        status = sr_target_list_versions(tool->target, argument(tool, 1, ""), show, NULL, err);
    } else if (strcmp(command, "hidden") == 0) {
        const char *prefix = argument(tool, 1, "");
        status =
            sr_target_list_hidden(tool->target, prefix, argument(tool, 2, prefix), show, NULL, err);
    } else if (strcmp(command, "check-deletion") == 0) {
        status = do_check_deletion(tool, err);
    } else if (strcmp(command, "remove-unchecked") == 0) {
        status = sr_target_remove_unchecked(tool->target, argument(tool, 1, NULL), err);
    } else if (strcmp(command, "remove") == 0) {
        status = sr_target_remove(tool->target, argument(tool, 1, NULL), err);
    } else if (strcmp(command, "probe") == 0) {
        status = sr_target_probe(tool->target, false, err);
    } else if (strcmp(command, "probe-writing") == 0) {
        status = sr_target_probe(tool->target, true, err);
    } else if (strcmp(command, "head") == 0) {
        status = sr_target_head(tool->target, argument(tool, 1, NULL), &object, err);
        if (status == SR_OK) {
            show(NULL, &object, err);
        }
    } else if (strcmp(command, "clean") == 0) {
        status =
            sr_target_clean(tool->target, argument(tool, 2, ""), number(tool, 1, "0"), &count, err);
        printf("cleaned %llu\n", (unsigned long long)count);
    } else {
        bad_usage(command);
    }
    return status;
}

static void on_signal(int signal)
{
    (void)signal;
    sr_target_cancel(to_cancel);
}

int main(int argc, char **argv)
{
    struct tool tool = {.config.url = argc > 1 ? argv[1] : ""};
    struct sr_err err = {0};
    struct sr_target_stats stats = {0};
    int at = 2;
    for (; at < argc && strchr(argv[at], '=') != NULL; at++) {
        set_field(&tool, argv[at]);
    }
    tool.arguments = argv + at;
    tool.argument_count = argc - at;
    int status = sr_target_open(&tool.config, &tool.target, &err);
    if (status == SR_OK) {
        to_cancel = tool.target;
        signal(SIGTERM, on_signal);
        signal(SIGPIPE, SIG_IGN);
        status = run(&tool, &err);
        sr_target_stats(tool.target, &stats);
        signal(SIGTERM, SIG_DFL);
        sr_target_close(tool.target);
    }
    printf("stats %llu %llu %llu %llu\n%s\n", (unsigned long long)stats.requests,
           (unsigned long long)stats.retries, (unsigned long long)stats.sent_bytes,
           (unsigned long long)stats.received_bytes, status_names[status]);
    if (status != SR_OK) {
        printf("%s\n", err.text);
    }
    return status != SR_OK;
}
