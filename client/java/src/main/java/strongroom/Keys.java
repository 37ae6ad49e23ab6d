// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.util.Arrays;

/** One key, the keys with a prefix, or a range of keys. It is immutable. */
public final class Keys {
    /** The lowest key. As the end of a range, it means that there is no end. */
    static final Bytes ZERO = new Bytes(new byte[1]);

    final Bytes start;
    final Bytes end; // empty: only the start
    final Bytes prefix; // of all these keys; a cursor omits it
    private final boolean hasEmptyStart;

    private Keys(Bytes start, Bytes end, Bytes prefix) {
        this.hasEmptyStart = start.size() == 0 && end.size() > 0;
        this.start = hasEmptyStart ? ZERO : start;
        this.end = end;
        this.prefix = prefix;
    }

    /** Selects one key. */
    public static Keys of(String key) {
        return of(Bytes.of(key));
    }

    /** Selects one key. */
    public static Keys of(Bytes key) {
        return new Keys(key, Bytes.EMPTY, key);
    }

    /** Selects the keys that begin with the prefix. An empty prefix selects all keys, but a delete rejects it. */
    public static Keys prefix(String prefix) {
        return prefix(Bytes.of(prefix));
    }

    /** Selects the keys that begin with the prefix. An empty prefix selects all keys, but a delete rejects it. */
    public static Keys prefix(Bytes prefix) {
        for (int i = prefix.size() - 1; i >= 0; i--) {
            if (prefix.data[i] != (byte) 0xff) {
                byte[] end = Arrays.copyOf(prefix.data, i + 1);
                end[i]++;
                return new Keys(prefix, new Bytes(end), prefix);
            }
        }
        return new Keys(prefix, ZERO, prefix);
    }

    /** Selects the keys from start up to, but not including, end. A delete rejects an empty start. */
    public static Keys range(Bytes start, Bytes end) {
        if (end.size() == 0) {
            throw StrongroomException.invalid("the end of a range must not be empty");
        }
        return new Keys(start, end, Bytes.EMPTY);
    }

    boolean rangeContains(Bytes key) {
        return key.compareTo(start) >= 0 && (end.equals(ZERO) || key.compareTo(end) < 0);
    }

    /** An empty prefix or start is usually a variable that was not set. */
    Message deleteRequest() {
        if (hasEmptyStart) {
            throw StrongroomException.invalid("the prefix or the start of a delete must not be empty");
        }
        return request();
    }

    Message request() {
        return new Message().set("key", start).set("range_end", end);
    }
}
