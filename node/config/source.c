/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses a configuration file with libyaml, and records the path, line, and text of each field.
 */
#include "node/config/source.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <yaml.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/file.h"

#define FILE_BYTES_MAX (1024 * 1024L)
#define DEPTH_MAX      8

/* ---- Reading ---- */

static int read_file(const struct sr_config_source *source, struct sr_buf *text, struct sr_err *err)
{
    struct stat file;
    SR_AUTO(sr_fd_close) int fd = open(source->file, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &file) != 0) {
        return sr_err_errno(err, errno == ENOENT ? SR_NOT_FOUND : SR_IO, errno, "%s", source->file);
    }
    if (!S_ISREG(file.st_mode) || file.st_size > FILE_BYTES_MAX) {
        return sr_err_set(err, SR_INVALID, "%s: not a regular file of at most 1 MiB", source->file);
    }
    SR_TRY_PREFIX(sr_file_read_fd(fd, FILE_BYTES_MAX, text, err), err, "%s", source->file);
    return SR_OK;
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
    return sr_config_source_add(walk->source, walk->path, (unsigned)line, scalar, is_list)
               ? SR_OK
               : reject_at(walk->source, err, line, "too many fields");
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
        SR_TRY(status);
        if (type == YAML_STREAM_END_EVENT) {
            return SR_OK;
        }
    }
}

static int parse(struct sr_config_source *source, const struct sr_buf *text, struct sr_err *err)
{
    yaml_parser_t parser;
    if (!yaml_parser_initialize(&parser)) {
        return sr_err_set(err, SR_INTERNAL, "%s: failed to initialize the YAML parser",
                          source->file);
    }
    yaml_parser_set_input_string(&parser, text->data, text->size);
    struct walk walk = {.source = source};
    int status = walk_events(&walk, &parser, err);
    yaml_parser_delete(&parser);
    return status;
}

int sr_config_source_open(struct sr_config_source *source, const char *file, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    *source = (struct sr_config_source){.file = file};
    SR_TRY(read_file(source, &text, err));
    if (text.size > 0) {
        SR_TRY(parse(source, &text, err));
    }
    if (source->field_count == 0) {
        return reject_at(source, err, 1, "the file has no fields");
    }
    return SR_OK;
}
