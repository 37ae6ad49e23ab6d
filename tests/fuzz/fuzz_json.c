/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes the JSON request parser. The first byte selects the request type. Accepted input must
 * yield a valid message that survives a round trip through JSON.
 */
#include "base/check.h"
#include "base/json/reader.h"
#include "proto/from_json.h"
#include "proto/message.h"
#include "proto/methods.h"
#include "proto/to_json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct sr_bytes bytes_of(const struct sr_buf *buf)
{
    return (struct sr_bytes){buf->data, buf->size};
}

/* The scanner, fed in two fragments, must find the end no later than the parser. */
static void scan_pieces(struct sr_bytes json)
{
    struct sr_json_scan scan = {0};
    size_t end = sr_json_scan(&scan, (struct sr_bytes){json.data, json.size / 2});
    if (end == 0) {
        end = sr_json_scan(&scan, json);
    }
    sr_check(end <= json.size);
    struct sr_json_tree tree;
    (void)sr_json_parse(json, &tree, NULL);
    bool has_end = json_is_object(tree.root) || json_is_array(tree.root);
    sr_check(!has_end || tree.size == end);
    json_decref(tree.root);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    const ProtobufCMessageDescriptor *type = sr_methods[data[0] % SR_METHOD_COUNT].request;
    struct sr_bytes json = {data + 1, size - 1};
    struct sr_buf packed = {0};
    struct sr_buf text = {0};
    struct sr_buf again = {0};
    struct sr_buf text_again = {0};
    struct sr_err err = {0};
    scan_pieces(json);
    if (sr_from_json(type, json, SR_JSON_LENIENT, &packed, &err) == SR_OK) {
        sr_check(sr_message_check(type, packed.data, packed.size, &err) == SR_OK);
        sr_to_json(type, bytes_of(&packed), &text);
        sr_check(sr_from_json(type, bytes_of(&text), SR_JSON_LENIENT, &again, &err) == SR_OK);
        sr_to_json(type, bytes_of(&again), &text_again);
        sr_check(sr_bytes_equal(bytes_of(&text), bytes_of(&text_again)));
    }
    sr_buf_close(&packed);
    sr_buf_close(&text);
    sr_buf_close(&again);
    sr_buf_close(&text_again);
    return 0;
}
