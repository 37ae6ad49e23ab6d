/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares two configurations by walking the table in schema.c, so that no key can be missed. A key
 * that is not reloadable keeps its value, and is reported as needing a restart.
 */
#include "node/config/merge.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "node/config/schema.h"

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

/* Whether the member that @key describes is equal in the structs @a and @b. */
static bool is_same(const struct sr_config_key *key, const char *a, const char *b)
{
    const void *at_a = a + key->offset;
    const void *at_b = b + key->offset;
    bool same = sr_config_entry_count(key, a) == sr_config_entry_count(key, b);
    if (key->type == SR_CONFIG_STRUCT) {
        for (const struct sr_config_key *child = key->keys; same && child->name != NULL; child++) {
            same = is_same(child, at_a, at_b);
        }
        return same;
    }
    if (key->type != SR_CONFIG_TEXT && key->keys == NULL) {
        return memcmp(at_a, at_b, key->size) == 0;
    }
    const char *to_a = *(const char *const *)at_a;
    const char *to_b = *(const char *const *)at_b;
    if (key->type == SR_CONFIG_TEXT) {
        return to_a == NULL || to_b == NULL ? to_a == to_b : strcmp(to_a, to_b) == 0;
    }
    for (size_t i = 0; same && i < sr_config_entry_count(key, a); i++) {
        same = is_same(key->keys, to_a + i * key->keys->size, to_b + i * key->keys->size);
    }
    return same;
}

/* Adds the names of the keys below @key that differ to @names. */
static void list_changes(const struct sr_config_key *key, const char *name, const char *old,
                         const char *fresh, struct sr_settings *names)
{
    const void *from = old + key->offset;
    const void *to = fresh + key->offset;
    if (key->type == SR_CONFIG_STRUCT) {
        for (const struct sr_config_key *child = key->keys; child->name != NULL; child++) {
            char path[SR_SETTING_BYTES];
            sr_check(snprintf(path, sizeof(path), "%s.%s", name, child->name) < SR_SETTING_BYTES);
            list_changes(child, path, from, to, names);
        }
    } else if (key->type == SR_CONFIG_OPTIONAL && sr_config_entry_count(key, old) > 0 &&
               sr_config_entry_count(key, fresh) > 0) {
        list_changes(key->keys, name, *(const char *const *)from, *(const char *const *)to, names);
    } else if (!is_same(key, old, fresh)) {
        sr_settings_add(names, name);
    }
}

static void merge_self(struct sr_config_member *own, const struct sr_config_member *fresh,
                       struct sr_config_changes *changes)
{
    if (strcmp(own->zone, fresh->zone) != 0) {
        own->zone = fresh->zone;
        sr_settings_add(&changes->applied, "cluster.members.zone");
    }
    if (strcmp(sr_config_region(own), sr_config_region(fresh)) != 0) {
        own->region = fresh->region;
        sr_settings_add(&changes->applied, "cluster.members.region");
    }
    bool same = own->client_urls_count == fresh->client_urls_count;
    for (unsigned i = 0; same && i < own->client_urls_count; i++) {
        same = strcmp(own->client_urls[i], fresh->client_urls[i]) == 0;
    }
    /* Addresses can change only together with the listeners. */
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
    /* The admin port cannot switch between HTTP and HTTPS while it listens. */
    bool switches_tls = (running->admin.tls == NULL) != (fresh->admin.tls == NULL);
    for (const struct sr_config_key *key = sr_config_schema.keys; key->name != NULL; key++) {
        if (strcmp(key->name, "cluster.members") == 0 || strcmp(key->name, "cluster.join") == 0 ||
            strcmp(key->name, "cluster.initial_policy") == 0) {
            continue; /* after its first start, a node gets these from the cluster */
        }
        bool applies = key->is_reloadable && !(switches_tls && strcmp(key->name, "admin.tls") == 0);
        const char *from = (const char *)fresh;
        list_changes(key, key->name, (const char *)running, from,
                     applies ? &changes->applied : &changes->need_restart);
        if (applies && !is_same(key, (const char *)running, from)) {
            char *to = (char *)&ret->config;
            memcpy(to + key->offset, from + key->offset, key->size);
            memcpy(to + key->count_offset, from + key->count_offset,
                   key->type == SR_CONFIG_LIST ? sizeof(unsigned) : 0);
        }
    }
}
