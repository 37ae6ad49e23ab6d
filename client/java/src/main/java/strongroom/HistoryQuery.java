// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.time.Instant;

/** Selects the versions of {@link Client#history(HistoryQuery)}. It is immutable: each method returns a new query. */
public final class HistoryQuery {
    private final Message options;
    private final Paging paging;

    private HistoryQuery(Message options, Paging paging) {
        this.options = options;
        this.paging = paging;
    }

    /** Selects all retained versions of the keys, in key order, and for each key the newest first. */
    public static HistoryQuery of(Keys keys) {
        return new HistoryQuery(keys.request().set("with_values", true), Paging.ALL.withPageSize(100));
    }

    /** Lists each key's versions in the order of their commits. */
    public HistoryQuery oldestFirst() {
        return new HistoryQuery(options.copy().set("oldest_first", true), paging);
    }

    /** Omits the values. */
    public HistoryQuery keysOnly() {
        return new HistoryQuery(options.copy().set("with_values", false), paging);
    }

    /** Selects the versions between two revisions, including both. A bound of 0 is open. */
    public HistoryQuery revisions(long min, long max) {
        return new HistoryQuery(options.copy().set("min_revision", min).set("max_revision", max), paging);
    }

    /** Selects the versions that were committed at or after the time. */
    public HistoryQuery since(Instant time) {
        return new HistoryQuery(options.copy().set("min_time_ms", Math.max(time.toEpochMilli(), 0)), paging);
    }

    /** Selects the versions that were committed at or before the time. */
    public HistoryQuery until(Instant time) {
        // The time 0 would mean that there is no bound.
        return new HistoryQuery(options.copy().set("max_time_ms", Math.max(time.toEpochMilli(), 1)), paging);
    }

    /** Limits the versions in a page, by default to 100. */
    public HistoryQuery pageSize(int pageSize) {
        return new HistoryQuery(options, paging.withPageSize(pageSize));
    }

    /** Continues at a {@link Page#cursor}, unless it is null or empty. */
    public HistoryQuery cursor(String cursor) {
        return new HistoryQuery(options, paging.withCursor(cursor));
    }

    CallFuture<Page<Change>> read(Caller caller) {
        return paging.read(
                caller,
                "strongroom/history/list",
                size -> options.copy().set("limit", size),
                response -> response.list("versions", Change::decode));
    }
}
