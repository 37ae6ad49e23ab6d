/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses a configuration file with libyaml, and records the path, line, and text of each field.
 */
#include "node/config/source.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <yaml.h>

#include "base/alloc.h"
#include "base/check.h"

#define FILE_BYTES_MAX (1024 * 1024L)
#define DEPTH_MAX      8
#define FIELDS_MAX     4096

/* ---- Reading ---- */

static int read_all(int fd, struct sr_config_source *source, struct sr_err *err)
{
    struct stat file;
    if (fstat(fd, &file) != 0) {
        return sr_err_errno(err, SR_IO, errno, "%s", source->file);
    }
    if (!S_ISREG(file.st_mode) || file.st_size > FILE_BYTES_MAX) {
        return sr_err_set(err, SR_INVALID, "%s: not a regular file of at most 1 MiB", source->file);
    }
    size_t size = (size_t)file.st_size;
    uint8_t *data = sr_buf_extend(&source->text, size);
    size_t used = 0;
    while (used < size) {
        ssize_t n = read(fd, data + used, size - used);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0) {
            return sr_err_errno(err, SR_IO, errno, "%s", source->file);
        }
        if (n == 0) {
            break; /* the file was truncated meanwhile */
        }
        used += (size_t)n;
    }
    source->text.size = used;
    return SR_OK;
}

static int read_file(struct sr_config_source *source, struct sr_err *err)
{
    int fd = open(source->file, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return sr_err_errno(err, errno == ENOENT ? SR_NOT_FOUND : SR_IO, errno, "%s", source->file);
    }
    int status = read_all(fd, source, err);
    close(fd);
    return status;
}

/* ---- Walking ---- */

/* One open mapping or list. */
struct level {
    bool is_list;
    bool has_key;     /* mapping: the key has been read, its value comes next */
    size_t path_size; /* of the path of this level itself */
    unsigned next;    /* list: index of the next entry */
    size_t key_line;  /* mapping: the line of the key */
};

struct walk {
    struct sr_config_source *source;
    struct level levels[DEPTH_MAX];
    size_t depth;
    char path[SR_CONFIG_PATH_MAX];
};

static int reject_at(const struct sr_config_source *source, struct sr_err *err, size_t line,
                     const char *reason)
{
    return sr_err_set(err, SR_INVALID, "%s:%zu: %s", source->file, line, reason);
}

/* Appends ".key" or "[3]" to the path of the innermost level. */
static void extend_path(struct walk *walk, const char *key)
{
    struct level *level = &walk->levels[walk->depth - 1];
    size_t space = sizeof(walk->path) - level->path_size;
    char *end = walk->path + level->path_size;
    if (level->is_list) {
        snprintf(end, space, "[%u]", level->next++);
    } else {
        snprintf(end, space, "%s%s", level->path_size == 0 ? "" : ".", key);
    }
}

static int add_field(struct walk *walk, size_t line, const char *scalar, bool is_list,
                     struct sr_err *err)
{
    struct sr_config_source *source = walk->source;
    if (source->field_count == FIELDS_MAX) {
        return reject_at(source, err, line, "too many fields");
    }
    struct sr_config_field *field = &source->fields[source->field_count++];
    field->path = sr_strdup(walk->path);
    field->is_list = is_list;
    field->line = (unsigned)line;
    field->scalar = scalar == NULL ? NULL : sr_strdup(scalar);
    return SR_OK;
}

/* Starts a value at @line in the innermost level. Returns the line to report for it: that of its
 * key, if it has one. */
static size_t begin_value(struct walk *walk, size_t line)
{
    struct level *level = &walk->levels[walk->depth - 1];
    if (level->is_list) {
        extend_path(walk, NULL);
        return line;
    }
    level->has_key = false;
    return level->key_line;
}

static int on_scalar(struct walk *walk, size_t line, const char *text, struct sr_err *err)
{
    if (walk->depth == 0) {
        return reject_at(walk->source, err, line, "expected a mapping of fields");
    }
    struct level *level = &walk->levels[walk->depth - 1];
    if (!level->is_list && !level->has_key) {
        extend_path(walk, text);
        level->has_key = true;
        level->key_line = line;
        if (text[0] == 0 || strpbrk(text, ".[]") != NULL) {
            return reject_at(
                walk->source, err, line,
                "a field name must not be empty or contain dots or brackets; nest the fields");
        }
        if (sr_config_source_find(walk->source, walk->path) != NULL) {
            return sr_err_set(err, SR_INVALID, "%s:%zu: %s: duplicate field", walk->source->file,
                              line, walk->path);
        }
        return SR_OK;
    }
    return add_field(walk, begin_value(walk, line), text, false, err);
}

static int on_open(struct walk *walk, size_t line, bool is_list, struct sr_err *err)
{
    if (walk->depth == DEPTH_MAX) {
        return reject_at(walk->source, err, line, "nested too deeply");
    }
    if (walk->depth == 0) {
        if (is_list) {
            return reject_at(walk->source, err, line, "expected a mapping of fields");
        }
        walk->levels[walk->depth++] = (struct level){0};
        return SR_OK;
    }
    struct level *outer = &walk->levels[walk->depth - 1];
    if (!outer->is_list && !outer->has_key) {
        return reject_at(walk->source, err, line, "the name of a field must be text");
    }
    int status = add_field(walk, begin_value(walk, line), NULL, is_list, err);
    walk->levels[walk->depth++] =
        (struct level){.is_list = is_list, .path_size = strlen(walk->path)};
    return status;
}

static int on_event(struct walk *walk, const yaml_event_t *event, struct sr_err *err)
{
    size_t line = event->start_mark.line + 1;
    switch (event->type) {
    case YAML_SCALAR_EVENT:
        return on_scalar(walk, line, (const char *)event->data.scalar.value, err);
    case YAML_MAPPING_START_EVENT:
        return on_open(walk, line, false, err);
    case YAML_SEQUENCE_START_EVENT:
        return on_open(walk, line, true, err);
    case YAML_MAPPING_END_EVENT:
    case YAML_SEQUENCE_END_EVENT:
        sr_check(walk->depth > 0); /* the parser pairs them */
        walk->depth--;
        return SR_OK;
    case YAML_ALIAS_EVENT:
        return reject_at(walk->source, err, line, "aliases are not supported");
    case YAML_DOCUMENT_START_EVENT:
        if (walk->source->field_count > 0) {
            return reject_at(walk->source, err, line, "a second document; one is expected");
        }
        return SR_OK;
    default:
        return SR_OK;
    }
}

static int walk_events(struct walk *walk, yaml_parser_t *parser, struct sr_err *err)
{
    for (;;) {
        yaml_event_t event;
        if (!yaml_parser_parse(parser, &event)) {
            size_t line = parser->problem_mark.line + 1;
            return reject_at(walk->source, err, line,
                             parser->problem == NULL ? "not YAML" : parser->problem);
        }
        yaml_event_type_t type = event.type;
        int status = on_event(walk, &event, err);
        yaml_event_delete(&event);
        if (status != SR_OK || type == YAML_STREAM_END_EVENT) {
            return status;
        }
    }
}

int sr_config_source_open(struct sr_config_source *source, const char *file, struct sr_err *err)
{
    *source = (struct sr_config_source){.file = file};
    int status = read_file(source, err);
    if (status != SR_OK) {
        return status;
    }
    if (source->text.size == 0) {
        return reject_at(source, err, 1, "the file has no fields");
    }
    yaml_parser_t parser;
    if (!yaml_parser_initialize(&parser)) {
        return sr_err_set(err, SR_INTERNAL, "%s: failed to initialize the YAML parser", file);
    }
    yaml_parser_set_input_string(&parser, source->text.data, source->text.size);
    source->fields = sr_calloc(FIELDS_MAX, sizeof(*source->fields));
    struct walk walk = {.source = source};
    status = walk_events(&walk, &parser, err);
    yaml_parser_delete(&parser);
    if (status == SR_OK && source->field_count == 0) {
        return reject_at(source, err, 1, "the file has no fields");
    }
    return status;
}

void sr_config_source_close(struct sr_config_source *source)
{
    for (size_t i = 0; i < source->field_count; i++) {
        sr_free(source->fields[i].path);
        sr_free(source->fields[i].scalar);
    }
    sr_free(source->fields);
    sr_buf_close(&source->text);
    *source = (struct sr_config_source){0};
}

/* ---- Lookup ---- */

const struct sr_config_field *sr_config_source_find(const struct sr_config_source *source,
                                                    const char *path)
{
    for (size_t i = 0; i < source->field_count; i++) {
        if (strcmp(source->fields[i].path, path) == 0) {
            return &source->fields[i];
        }
    }
    return NULL;
}

static unsigned line_of(const struct sr_config_source *source, const char *path)
{
    char parent[SR_CONFIG_PATH_MAX];
    snprintf(parent, sizeof(parent), "%s", path);
    for (;;) {
        const struct sr_config_field *field = sr_config_source_find(source, parent);
        if (field != NULL) {
            return field->line;
        }
        char *dot = strrchr(parent, '.');
        char *bracket = strrchr(parent, '[');
        char *cut = dot > bracket ? dot : bracket;
        if (cut == NULL) {
            return 1;
        }
        *cut = 0;
    }
}

int sr_config_reject(const struct sr_config_source *source, struct sr_err *err, const char *path,
                     const char *reason, ...)
{
    char text[256];
    va_list arguments;
    va_start(arguments, reason);
    vsnprintf(text, sizeof(text), reason, arguments);
    va_end(arguments);
    return sr_err_set(err, SR_INVALID, "%s:%u: %s: %s", source->file, line_of(source, path), path,
                      text);
}
