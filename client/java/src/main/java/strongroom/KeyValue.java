// SPDX-License-Identifier: Apache-2.0
package strongroom;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonParseException;
import com.google.gson.Strictness;

/**
 * A record.
 *
 * @param key its key
 * @param value its value, which is empty if only keys were requested
 * @param createRevision the revision of the put that created it
 * @param modRevision the revision of its last put
 * @param version 1 on creation, and incremented by each put
 * @param lease the ID of its lease, or 0
 */
public record KeyValue(Bytes key, Bytes value, long createRevision, long modRevision, long version, long lease) {
    private static final Bytes DESCRIPTOR = Bytes.of("strongroom-blob:1 size=");
    private static final Gson GSON =
            new GsonBuilder().setStrictness(Strictness.STRICT).create();

    /** Returns whether the value only describes a blob, which {@link Client#openBlob(String)} reads. */
    public boolean isBlob() {
        return value.startsWith(DESCRIPTOR);
    }

    /**
     * Parses the value as JSON, with Gson's default mapping. For another mapper, pass it {@code value().toArray()}.
     *
     * @return null if the value is empty, or is JSON's null
     * @throws StrongroomException.Invalid if the value is not JSON of this type
     */
    public <T> T json(Class<T> type) {
        try {
            return GSON.fromJson(value.text(), type);
        } catch (JsonParseException | NumberFormatException malformed) { // its message could quote the record
            throw StrongroomException.invalid("the value is not JSON of the type " + type.getSimpleName());
        }
    }

    static KeyValue decode(Message kv) {
        return new KeyValue(
                kv.bytes("key"),
                kv.bytes("value"),
                kv.number("create_revision"),
                kv.number("mod_revision"),
                kv.number("version"),
                kv.number("lease"));
    }
}
