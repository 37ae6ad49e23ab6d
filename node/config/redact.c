/* SPDX-License-Identifier: Apache-2.0
 *
 * Redacts a configuration file with an allowlist, so that a new key is hidden by default.
 */
#include "node/config/redact.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <yaml.h>

static const char allowlist[] =
    "@(*_timeout|*interval|*_delay|*_duration|*retention|*_period|*max_age|*_at|jitter|*_bytes|"
    "*_entries|*_revisions|*_days|*_per_second|*_uses|*_attempts|file|*_file|*level|password_min_*|"
    "name|role|"
    "zone|zone_failure_tolerance|data_dir|peer_address|client_urls|peers|preferred_zones|*listen|"
    "certificate|ca|threads|max_connections|format|unauthenticated_probes|required|"
    "enabled|credential|log_buffered_io|full_times|last|daily|monthly|yearly|region|"
    "allowed_regions|virtual_host|storage_class|acl|sse|object_lock_mode|upload_concurrency)";

static void hide_scalar(yaml_node_t *node)
{
    if (node->type == YAML_SCALAR_NODE && node->data.scalar.length > 0) {
        node->data.scalar.value[0] = 'x';
        node->data.scalar.length = 1;
    }
}

static void redact_pair(yaml_document_t *document, const yaml_node_pair_t *pair)
{
    const yaml_node_t *key = yaml_document_get_node(document, pair->key);
    yaml_node_t *value = yaml_document_get_node(document, pair->value);
    if (key->type == YAML_SCALAR_NODE &&
        fnmatch(allowlist, (const char *)key->data.scalar.value, FNM_EXTMATCH) == 0) {
        return;
    }
    hide_scalar(value);
    if (value->type == YAML_SEQUENCE_NODE) {
        for (const yaml_node_item_t *item = value->data.sequence.items.start;
             item < value->data.sequence.items.top; item++) {
            hide_scalar(yaml_document_get_node(document, *item));
        }
    }
}

static int append(void *out, unsigned char *data, size_t size)
{
    sr_buf_append(out, data, size);
    return 1;
}

/* Frees @document. */
static bool emit_redacted(yaml_emitter_t *emitter, yaml_document_t *document, struct sr_buf *out)
{
    for (const yaml_node_t *node = document->nodes.start; node < document->nodes.top; node++) {
        if (node->type != YAML_MAPPING_NODE) {
            continue;
        }
        for (const yaml_node_pair_t *pair = node->data.mapping.pairs.start;
             pair < node->data.mapping.pairs.top; pair++) {
            redact_pair(document, pair);
        }
    }
    yaml_emitter_set_output(emitter, append, out);
    return yaml_emitter_dump(emitter, document) && yaml_emitter_flush(emitter);
}

int sr_config_redact(const char *path, struct sr_buf *out, struct sr_err *err)
{
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return sr_err_errno(err, SR_IO, errno, "open %s", path);
    }
    yaml_parser_t parser = {0};
    yaml_emitter_t emitter = {0};
    yaml_document_t document;
    bool is_done = yaml_parser_initialize(&parser) && yaml_emitter_initialize(&emitter);
    if (is_done) {
        yaml_parser_set_input_file(&parser, file);
        is_done = yaml_parser_load(&parser, &document) && emit_redacted(&emitter, &document, out);
    }
    yaml_emitter_delete(&emitter);
    yaml_parser_delete(&parser);
    (void)fclose(file);
    return is_done ? SR_OK : sr_err_set(err, SR_INVALID, "%s: cannot be read as YAML", path);
}
