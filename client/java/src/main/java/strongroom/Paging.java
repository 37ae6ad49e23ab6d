// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.util.HexFormat;
import java.util.List;
import java.util.function.Function;

/** The options that all paged queries share, and the reading of those whose responses have a next_page_token. */
record Paging(long limit, int pageSize, String cursor) {
    static final Paging ALL = new Paging(Long.MAX_VALUE, 1000, "");

    Paging {
        if (limit < 1 || pageSize < 1) {
            throw StrongroomException.invalid("a limit and a page size must be at least 1");
        }
        cursor = cursor == null ? "" : cursor;
    }

    Paging withLimit(long value) {
        return new Paging(value, pageSize, cursor);
    }

    Paging withPageSize(int value) {
        return new Paging(limit, value, cursor);
    }

    Paging withCursor(String value) {
        return new Paging(limit, pageSize, value);
    }

    long nextSize() {
        return Math.min(limit, pageSize);
    }

    /** Makes a page, which readNext continues unless nextCursor is null or the limit is reached. */
    <T> Page<T> page(List<T> items, String nextCursor, Function<Paging, CallFuture<Page<T>>> readNext) {
        long left = limit - items.size();
        boolean isLast = nextCursor == null || left <= 0;
        return new Page<>(
                items, nextCursor, isLast ? null : () -> readNext.apply(new Paging(left, pageSize, nextCursor)));
    }

    /** Reads the page at the cursor. The function request builds a new message for a page size. */
    <T> CallFuture<Page<T>> read(
            Caller caller, String path, Function<Long, Message> request, Function<Message, List<T>> decode) {
        Bytes start = decodeCursor(cursor, HexFormat.of()::parseHex);
        return caller.read(path, request.apply(nextSize()).set("page_token", start), response -> {
            Bytes token = response.bytes("next_page_token");
            return page(
                    decode.apply(response),
                    token.size() == 0 ? null : HexFormat.of().formatHex(token.data),
                    rest -> rest.read(caller, path, request, decode));
        });
    }

    static Bytes decodeCursor(String text, Function<String, byte[]> decoder) {
        try {
            return new Bytes(decoder.apply(text));
        } catch (IllegalArgumentException malformed) {
            throw StrongroomException.invalid("the cursor is not from this query");
        }
    }
}
