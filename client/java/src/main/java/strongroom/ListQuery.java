// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Map;

/** Selects the records of {@link Client#list(ListQuery)}. It is immutable: each method returns a new query. */
public final class ListQuery {
    private final Keys keys;
    private final Message options;
    private final Paging paging;

    private ListQuery(Keys keys, Message options, Paging paging) {
        this.keys = keys;
        this.options = options;
        this.paging = paging;
    }

    /** Selects the current records with these keys, in ascending order. */
    public static ListQuery of(Keys keys) {
        return new ListQuery(keys, keys.request(), Paging.ALL);
    }

    /** Reads the records as they were at a revision. 0 is the current one. */
    public ListQuery revision(long revision) {
        return new ListQuery(keys, options.copy().set("revision", revision), paging);
    }

    /** Reverses the order. Each page then scans all keys before it, so keep the range small. */
    public ListQuery descending() {
        return new ListQuery(keys, options.copy().set("sort_order", "DESCEND"), paging);
    }

    /** Omits the values. */
    public ListQuery keysOnly() {
        return new ListQuery(keys, options.copy().set("keys_only", true), paging);
    }

    /** Ends after this many records in all pages together. */
    public ListQuery limit(long limit) {
        return new ListQuery(keys, options, paging.withLimit(limit));
    }

    /** Limits the records in a page, by default to 1,000. A page also ends at about 1 MiB. */
    public ListQuery pageSize(int pageSize) {
        return new ListQuery(keys, options, paging.withPageSize(pageSize));
    }

    /** Continues at a {@link Page#cursor}, unless it is null or empty. A forged cursor cannot leave the keys of this query. */
    public ListQuery cursor(String cursor) {
        return new ListQuery(keys, options, paging.withCursor(cursor));
    }

    CallFuture<Page<KeyValue>> read(Caller caller) {
        return read(caller.retained().with("Strongroom-Page-Bytes", "1048576"), -1);
    }

    /** The first page fixes the revision. After it, expected is the number of records that are left. */
    private CallFuture<Page<KeyValue>> read(Caller caller, long expected) {
        return caller.read("kv/range", request(), response -> {
            long count = response.number("count");
            if (expected >= 0 && count != expected) { // only an erasure changes the records of a revision
                throw new Failure(
                                StrongroomException.Rejected::new,
                                "an erasure changed the records during the list",
                                "READ_ERASED",
                                0,
                                Map.of())
                        .notApplied();
            }
            List<KeyValue> records = response.list("kvs", KeyValue::decode);
            long revision = options.number("revision") > 0 ? options.number("revision") : response.revision();
            String cursor =
                    response.flag("more") ? cursorAfter(records.getLast().key()) : null;
            return paging.page(
                    records,
                    cursor,
                    rest -> new ListQuery(keys, options, rest)
                            .revision(revision)
                            .read(caller, count - records.size()));
        });
    }

    private boolean isDescending() {
        return options.has("sort_order");
    }

    /** A cursor has no revision, because a forged one would reveal deleted records. */
    private String cursorAfter(Bytes key) {
        byte[] suffix = Arrays.copyOfRange(key.data, keys.prefix.size(), key.size());
        return (isDescending() ? "d" : "a")
                + Base64.getUrlEncoder().withoutPadding().encodeToString(suffix);
    }

    private Message request() {
        Message request = options.copy().set("limit", paging.nextSize());
        if (paging.cursor().isEmpty()) {
            return request;
        }
        Bytes last =
                keys.prefix.concat(Paging.decodeCursor(paging.cursor().substring(1), Base64.getUrlDecoder()::decode));
        // No page follows the lowest key in descending order. As the end of a range, it would select all keys.
        if (!keys.rangeContains(last)
                || !cursorAfter(last).equals(paging.cursor())
                || isDescending() && last.equals(Keys.ZERO)) {
            throw StrongroomException.invalid("the cursor is not from this query");
        }
        return isDescending() ? request.set("range_end", last) : request.set("key", last.concat(Keys.ZERO));
    }
}
