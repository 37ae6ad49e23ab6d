/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares the tags of directly encoded responses with the descriptors of the .proto files.
 */
#include "tests/unit/cmocka.h"

#include "proto/history.pb-c.h"
#include "proto/index.pb-c.h"
#include "proto/response_tags.h"
#include "proto/watch.pb-c.h"

static unsigned wire_type_of(const ProtobufCFieldDescriptor *field)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_BYTES:
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_MESSAGE:
        return PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_BOOL:
    case PROTOBUF_C_TYPE_ENUM:
        return PROTOBUF_C_WIRE_TYPE_VARINT;
    default:
        fail_msg("the type of %s cannot be encoded directly", field->name);
        return 0;
    }
}

static void check_tag(unsigned tag, const ProtobufCMessageDescriptor *message, const char *name)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(message, name);
    if (field == NULL || tag != (field->id << 3 | wire_type_of(field))) {
        fail_msg("%s.%s does not have the tag %#x", message->name, name, tag);
    }
    assert_in_range(tag, 1, 0x7f); /* one byte */
}

static void each_tag_matches_its_field(void **state)
{
    (void)state;
#define X(name, message, field, number, type)                                                      \
    check_tag(SR_TAG_##name, &message##__descriptor, #field);
    SR_RESPONSE_FIELDS(X)
#undef X
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_tag_matches_its_field),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
