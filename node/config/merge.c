/* SPDX-License-Identifier: Apache-2.0
 *
 * Walks the schema over two configurations. So no setting can be forgotten: one that is not in the
 * table below keeps its value, and is reported as needing a restart.
 */
#include "node/config/merge.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "node/config/schema_internal.h"

/* The beginnings of the names of all settings that node/reload.c brings to their users. */
static const char *const reloadable[] = {
    "kek_",
    "keys.",
    "cluster.administrators",
    "cluster.sealers",
    "cluster.preferred_zones",
    "cluster.zones_min",
    "cluster.replica_check_ms",
    "cluster.clock_confirmed_ms",
    "client.tls.",
    "client.connections_max",
    "client.request_timeout_ms",
    "client.drain_timeout_ms",
    "client.watch_progress_ms",
    "peer.tls.",
    "admin.tls.",
    "storage.keep_history_",
    "storage.scrub_",
    "audit.",
    "erasure.",
    "login.",
    "image.",
    "offsite",
    "log.",
};

static bool has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

void sr_settings_add(struct sr_settings *settings, const char *name)
{
    sr_check(settings->count < SR_SETTINGS_MAX);
    (void)snprintf(settings->names[settings->count++], SR_SETTING_BYTES, "%s", name);
}

bool sr_settings_have(const struct sr_settings *settings, const char *prefix)
{
    bool found = false;
    for (size_t i = 0; !found && i < settings->count; i++) {
        found = has_prefix(settings->names[i], prefix);
    }
    return found;
}

static bool is_reloadable(const char *name)
{
    bool found = false;
    for (size_t i = 0; !found && i < COUNT(reloadable); i++) {
        found = has_prefix(name, reloadable[i]);
    }
    return found;
}

/* ---- Comparing ---- */

static size_t size_of(const cyaml_schema_value_t *value)
{
    return (value->flags & CYAML_FLAG_POINTER) != 0 ? sizeof(void *) : value->data_size;
}

static const char *content_of(const cyaml_schema_value_t *value, const char *at)
{
    sr_check(at != NULL);
    return (value->flags & CYAML_FLAG_POINTER) != 0 ? *(const char *const *)(const void *)at : at;
}

static bool is_same_field(const cyaml_schema_field_t *field, const char *a, const char *b);

static bool is_same_value(const cyaml_schema_value_t *value, const char *a, const char *b)
{
    a = content_of(value, a);
    b = content_of(value, b);
    if (a == NULL || b == NULL) {
        return a == b;
    }
    if (value->type != CYAML_MAPPING) {
        return (value->type == CYAML_STRING ? strcmp(a, b) : memcmp(a, b, value->data_size)) == 0;
    }
    const cyaml_schema_field_t *field = value->mapping.fields;
    while (field->key != NULL && is_same_field(field, a, b)) {
        field++;
    }
    return field->key == NULL;
}

/* @a and @b are the structs that have @field. */
static bool is_same_field(const cyaml_schema_field_t *field, const char *a, const char *b)
{
    const cyaml_schema_value_t *value = &field->value;
    if (value->type != CYAML_SEQUENCE) {
        return is_same_value(value, a + field->data_offset, b + field->data_offset);
    }
    unsigned count = 0;
    sr_check(field->count_size == sizeof(count));
    memcpy(&count, a + field->count_offset, sizeof(count));
    bool same = memcmp(&count, b + field->count_offset, sizeof(count)) == 0;
    a = content_of(value, a + field->data_offset);
    b = content_of(value, b + field->data_offset);
    size_t step = size_of(value->sequence.entry);
    for (size_t i = 0; same && i < count; i++) {
        same = is_same_value(value->sequence.entry, a + i * step, b + i * step);
    }
    return same;
}

/* ---- Merging ---- */

/* @out is a copy of @old, or NULL to name the differences only. A section behind a pointer is taken
 * as a whole, or not at all. */
static void merge_section(const cyaml_schema_field_t *fields, const char *prefix, const char *old,
                          const char *fresh, char *out, struct sr_config_changes *changes)
{
    for (const cyaml_schema_field_t *field = fields; field->key != NULL; field++) {
        const cyaml_schema_value_t *value = &field->value;
        sr_check(old != NULL && fresh != NULL);
        size_t at = field->data_offset;
        const char *from = content_of(value, old + at);
        const char *to = content_of(value, fresh + at);
        bool is_section = value->type == CYAML_MAPPING && from != NULL && to != NULL;
        bool is_inline = is_section && (value->flags & CYAML_FLAG_POINTER) == 0;
        char name[SR_SETTING_BYTES];
        sr_check(snprintf(name, sizeof(name), "%s%s%s", prefix, field->key, is_section ? "." : "") <
                 SR_SETTING_BYTES);
        if (has_prefix(name, "cluster.members") || has_prefix(name, "cluster.join") ||
            is_same_field(field, old, fresh)) {
            continue; /* after its first start, a node knows the others from the cluster */
        }
        if (is_section) {
            merge_section(value->mapping.fields, name, from, to,
                          out != NULL && is_inline ? out + at : NULL, changes);
        } else {
            sr_settings_add(is_reloadable(name) ? &changes->applied : &changes->need_restart, name);
        }
        if (out != NULL && !is_inline && is_reloadable(name)) {
            memcpy(out + at, fresh + at, size_of(value));
            memcpy(out + field->count_offset, fresh + field->count_offset, field->count_size);
        }
    }
}

static void merge_self(struct sr_config_member *own, const struct sr_config_member *fresh,
                       struct sr_config_changes *changes)
{
    if (strcmp(own->zone, fresh->zone) != 0) {
        own->zone = fresh->zone;
        sr_settings_add(&changes->applied, "cluster.members.zone");
    }
    bool same = own->client_urls_count == fresh->client_urls_count;
    for (unsigned i = 0; same && i < own->client_urls_count; i++) {
        same = strcmp(own->client_urls[i], fresh->client_urls[i]) == 0;
    }
    /* Addresses change together with the ports that listen there. */
    if (!same) {
        sr_settings_add(&changes->need_restart, "cluster.members.client_urls");
    }
    if (strcmp(own->peer_address, fresh->peer_address) != 0) {
        sr_settings_add(&changes->need_restart, "cluster.members.peer_address");
    }
}

void sr_config_merge(const struct sr_config *running, const struct sr_config *fresh,
                     struct sr_config_merged *ret, struct sr_config_changes *changes)
{
    ret->config = *running;
    ret->config.cluster.members = ret->members;
    memcpy(ret->members, running->cluster.members,
           running->cluster.members_count * sizeof(ret->members[0]));
    merge_self(&ret->members[sr_config_self(running) - running->cluster.members],
               sr_config_self(fresh), changes);
    merge_section(sr_config_schema_fields(), "", (const char *)running, (const char *)fresh,
                  (char *)&ret->config, changes);
}
