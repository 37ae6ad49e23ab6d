// SPDX-License-Identifier: Apache-2.0
package strongroom;

/** Selects the records of {@link Client#find(FindQuery)}. It is immutable: each method returns a new query. */
public final class FindQuery {
    private final Message options;
    private final Paging paging;

    private FindQuery(Message options, Paging paging) {
        this.options = options;
        this.paging = paging;
    }

    /** Selects the records that have the values in the first fields of an index. Without values, it needs a bound or {@link #all}. */
    public static FindQuery of(String index, String... values) {
        Message options = new Message().set("index", index);
        for (String value : values) {
            options.add("values", value);
        }
        return new FindQuery(options, Paging.ALL);
    }

    /** Bounds the next field, excluding end. An empty bound is open. A time field takes times such as "2026-03". */
    public FindQuery range(String start, String end) {
        return new FindQuery(options.copy().set("start", start).set("end", end), paging);
    }

    /** Allows a lookup without values and bounds, which finds all indexed records. */
    public FindQuery all() {
        return new FindQuery(options.copy().set("all", true), paging);
    }

    /** Selects only keys that begin with the prefix. */
    public FindQuery prefix(String prefix) {
        return new FindQuery(options.copy().set("prefix", Bytes.of(prefix)), paging);
    }

    /** Reverses the order. */
    public FindQuery descending() {
        return new FindQuery(options.copy().set("descending", true), paging);
    }

    /** Omits the values of the records. */
    public FindQuery keysOnly() {
        return new FindQuery(options.copy().set("keys_only", true), paging);
    }

    /** Ends after this many records in all pages together. */
    public FindQuery limit(long limit) {
        return new FindQuery(options, paging.withLimit(limit));
    }

    /** Limits the records in a page. The default and the maximum are 1,000. */
    public FindQuery pageSize(int pageSize) {
        return new FindQuery(options, paging.withPageSize(pageSize));
    }

    /** Continues at a {@link Page#cursor}, unless it is null or empty. */
    public FindQuery cursor(String cursor) {
        return new FindQuery(options, paging.withCursor(cursor));
    }

    CallFuture<Page<KeyValue>> read(Caller caller) {
        return paging.read(
                caller,
                "strongroom/index/find",
                size -> options.copy().set("limit", size),
                response -> response.list("kvs", KeyValue::decode));
    }
}
