// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.util.List;
import java.util.function.BiConsumer;

/**
 * Builds the conditions and operations of a transaction. They are immutable.
 *
 * <pre>{@code
 * client.transaction(List.of(Txn.modRevision("plan").isEqualTo(seen.modRevision())), List.of(Txn.put("plan", text)));
 * }</pre>
 */
public final class Txn {
    private Txn() {}

    /** The result of comparing a {@link Field}. */
    public static final class Condition {
        final Message message;

        private Condition(Message message) {
            this.message = message;
        }
    }

    /** A read or a write within a transaction. */
    public static final class Operation {
        final Message message;

        Operation(String kind, Message request) {
            message = new Message().set(kind, request);
        }

        boolean writes() {
            return !message.has("request_range");
        }
    }

    /**
     * A field of a record. The numbers of a missing key are 0, and a condition on its value never holds.
     *
     * @param <T> the type of the field
     */
    public static final class Field<T> {
        private final Bytes key;
        private final String target;
        private final BiConsumer<Message, T> setOperand;

        private Field(Bytes key, String target, BiConsumer<Message, T> setOperand) {
            this.key = key;
            this.target = target;
            this.setOperand = setOperand;
        }

        /** Requires that the field equals the operand. */
        public Condition isEqualTo(T operand) {
            return compare("EQUAL", operand);
        }

        /** Requires that the field differs from the operand. */
        public Condition isNotEqualTo(T operand) {
            return compare("NOT_EQUAL", operand);
        }

        /** Requires that the field is less than the operand. */
        public Condition isLessThan(T operand) {
            return compare("LESS", operand);
        }

        /** Requires that the field is greater than the operand. */
        public Condition isGreaterThan(T operand) {
            return compare("GREATER", operand);
        }

        private Condition compare(String relation, T operand) {
            Message compare =
                    new Message().set("key", key).set("target", target).set("result", relation);
            setOperand.accept(compare, operand);
            return new Condition(compare);
        }
    }

    /**
     * The result of a transaction.
     *
     * @param succeeded whether all conditions held
     * @param revision of the store after the transaction
     * @param responses one for each operation that ran
     */
    public record Result(boolean succeeded, long revision, List<Response> responses) {
        static Result decode(Message response) {
            return new Result(
                    response.flag("succeeded"), response.revision(), response.list("responses", Response::decode));
        }
    }

    /**
     * The result of one operation.
     *
     * @param records those that a get has read
     * @param total the number of keys in the range of a get, ignoring its limit, or the number of deleted keys
     * @param more whether the limit has omitted records
     */
    public record Response(List<KeyValue> records, long total, boolean more) {
        static Response decode(Message response) {
            if (response.has("response_range")) {
                Message range = response.message("response_range");
                return new Response(range.list("kvs", KeyValue::decode), range.number("count"), range.flag("more"));
            }
            return new Response(
                    List.of(), response.message("response_delete_range").number("deleted"), false);
        }
    }

    /** Selects the revision of a key's last put. Compare it to detect a change. */
    public static Field<Long> modRevision(String key) {
        return modRevision(Bytes.of(key));
    }

    /** Like {@link #modRevision(String)}, for any key. */
    public static Field<Long> modRevision(Bytes key) {
        return new Field<>(key, "MOD", (compare, operand) -> compare.set("mod_revision", operand));
    }

    /** Selects the revision that created a key. It is 0 if the key does not exist. */
    public static Field<Long> createRevision(String key) {
        return createRevision(Bytes.of(key));
    }

    /** Like {@link #createRevision(String)}, for any key. */
    public static Field<Long> createRevision(Bytes key) {
        return new Field<>(key, "CREATE", (compare, operand) -> compare.set("create_revision", operand));
    }

    /** Selects a key's version, which can recur after a delete or a takeover. */
    public static Field<Long> version(String key) {
        return version(Bytes.of(key));
    }

    /** Like {@link #version(String)}, for any key. */
    public static Field<Long> version(Bytes key) {
        return new Field<>(key, "VERSION", (compare, operand) -> compare.set("version", operand));
    }

    /** Selects a key's value. */
    public static Field<Bytes> value(String key) {
        return value(Bytes.of(key));
    }

    /** Like {@link #value(String)}, for any key. */
    public static Field<Bytes> value(Bytes key) {
        return new Field<>(key, "VALUE", (compare, operand) -> compare.set("value", operand));
    }

    /** Reads a record. */
    public static Operation get(String key) {
        return get(Keys.of(key), 0);
    }

    /** Reads up to limit records, or all of them if it is 0. */
    public static Operation get(Keys keys, long limit) {
        return new Operation("request_range", keys.request().set("limit", limit));
    }

    /** Writes a record. */
    public static Operation put(String key, String value) {
        return put(Bytes.of(key), Bytes.of(value));
    }

    /** Writes a record. */
    public static Operation put(Bytes key, Bytes value) {
        return new Operation("request_put", new Message().set("key", key).set("value", value));
    }

    /** Deletes a record. */
    public static Operation delete(String key) {
        return delete(Keys.of(key));
    }

    /** Deletes records. */
    public static Operation delete(Keys keys) {
        return new Operation("request_delete_range", keys.deleteRequest());
    }

    /** Puts the blob that source had before the transaction, without copying its data. To move it, also delete source. */
    public static Operation copyBlob(Bytes source, Bytes key) {
        return putBlob(key, new Message().set("copy", source));
    }

    static Operation putBlob(Bytes key, Message source) {
        return new Operation("request_put", new Message().set("key", key).set("blob", source));
    }
}
