// SPDX-License-Identifier: Apache-2.0
package strongroom;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.util.Iterator;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Optional;
import java.util.Spliterator;
import java.util.Spliterators;
import java.util.function.Supplier;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

/**
 * One page of a list, a lookup, a history, or an export. It is immutable. Any page can be empty although more follow.
 * Later pages name the same end user as the first, and each has the client's timeout.
 *
 * @param <T> the type of the items
 */
public final class Page<T> {
    private final List<T> items;
    private final String cursor;
    private final Supplier<CallFuture<Page<T>>> next;

    Page(List<T> items, String cursor, Supplier<CallFuture<Page<T>>> next) {
        this.items = items;
        this.cursor = cursor;
        this.next = next;
    }

    /** Returns the items of this page alone. */
    @JsonProperty
    public List<T> items() {
        return items;
    }

    /** Returns false if this page has reached the end, or the limit of the query. */
    public boolean hasNext() {
        return next != null;
    }

    /**
     * Reads the next page. After a failure, it may be called again.
     *
     * @throws NoSuchElementException unless {@link #hasNext}
     */
    public CallFuture<Page<T>> next() {
        if (next == null) {
            throw new NoSuchElementException("this is the last page");
        }
        return next.get();
    }

    /**
     * Returns where the same query continues after this page, in any process, or nothing at the end. It is safe in a URL, but
     * can reveal the last key or indexed value.
     */
    @JsonProperty
    public Optional<String> cursor() {
        return Optional.ofNullable(cursor);
    }

    /** Returns the items of this page and all later ones. The iterator reads each page when needed, with {@link CallFuture#await}. */
    public Iterable<T> all() {
        return () -> new Iterator<>() {
            private Page<T> page = Page.this;
            private int index;

            @Override
            public boolean hasNext() {
                while (index == page.items.size() && page.hasNext()) {
                    page = page.next().await();
                    index = 0;
                }
                return index < page.items.size();
            }

            @Override
            public T next() {
                if (!hasNext()) {
                    throw new NoSuchElementException();
                }
                return page.items.get(index++);
            }
        };
    }

    /** Returns {@link #all} as a stream. */
    public Stream<T> stream() {
        return StreamSupport.stream(Spliterators.spliteratorUnknownSize(all().iterator(), Spliterator.ORDERED), false);
    }
}
