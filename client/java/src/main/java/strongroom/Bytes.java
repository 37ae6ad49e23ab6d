// SPDX-License-Identifier: Apache-2.0
package strongroom;

import com.fasterxml.jackson.annotation.JsonValue;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/**
 * An immutable key, value, or position. Its {@link #toString} is a placeholder with only the size, so that logging a result reveals
 * no record. Use {@link #text} for the content: the library rejects a string with the placeholder, such as {@code key + "/note"}.
 */
public final class Bytes implements Comparable<Bytes> {
    /** No bytes. */
    public static final Bytes EMPTY = new Bytes(new byte[0]);

    // U+FDD0 is a noncharacter, which Unicode reserves for internal use, so real text does not match.
    private static final String PLACEHOLDER_END = " bytes\uFDD0)";

    final byte[] data;

    /** Takes ownership of the array. */
    Bytes(byte[] data) {
        this.data = data;
    }

    /** Returns a copy of the array. */
    public static Bytes of(byte[] data) {
        return new Bytes(data.clone());
    }

    /**
     * Returns the text in UTF-8.
     *
     * @throws StrongroomException.Invalid if it has half of a surrogate pair, or the placeholder of {@link #toString}
     */
    public static Bytes of(String text) {
        return new Bytes(wellFormed(text).getBytes(StandardCharsets.UTF_8));
    }

    /** Java would encode half of a surrogate pair as "?", so that different keys would name the same record. */
    static String wellFormed(String text) {
        if (text.contains(PLACEHOLDER_END)) {
            throw StrongroomException.invalid(
                    "a string has the placeholder of Bytes.toString(); use Bytes.text() for the content");
        }
        for (int i = 0; i < text.length(); i++) {
            char unit = text.charAt(i);
            if (Character.isSurrogate(unit)
                    && (++i == text.length() || !Character.isSurrogatePair(unit, text.charAt(i)))) {
                throw StrongroomException.invalid("a string has half of a surrogate pair");
            }
        }
        return text;
    }

    /** Returns the number of bytes. */
    public int size() {
        return data.length;
    }

    /** Returns a copy of the bytes. Jackson serializes this, which gives base64 in JSON. */
    @JsonValue
    public byte[] toArray() {
        return data.clone();
    }

    /** Decodes the bytes as UTF-8, and replaces invalid sequences with U+FFFD. */
    public String text() {
        return new String(data, StandardCharsets.UTF_8);
    }

    /** Returns whether these bytes begin with the prefix. */
    public boolean startsWith(Bytes prefix) {
        return size() >= prefix.size() && Arrays.equals(data, 0, prefix.size(), prefix.data, 0, prefix.size());
    }

    Bytes concat(Bytes tail) {
        return new Bytes(ByteBuffer.allocate(size() + tail.size())
                .put(data)
                .put(tail.data)
                .array());
    }

    /** Compares in the order of the store's keys. */
    @Override
    public int compareTo(Bytes other) {
        return Arrays.compareUnsigned(data, other.data);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Bytes bytes && Arrays.equals(data, bytes.data);
    }

    @Override
    public int hashCode() {
        return Arrays.hashCode(data);
    }

    @Override
    public String toString() {
        return "(" + size() + PLACEHOLDER_END;
    }
}
