// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.time.Instant;
import java.util.Optional;

/**
 * One change in the change feed. A field that does not apply to its type is empty or 0.
 *
 * @param type what the consumer must do
 * @param revision its place in the feed; a PUT may have an earlier modRevision
 * @param time when it was committed
 * @param key for PUT, DELETE, and PURGE
 * @param subject for HIDE, RESTORE, and ERASE: a prefix, such as "person/4711/"
 * @param version for PUT and DELETE
 * @param beforeRevision for PURGE
 */
public record FeedChange(
        Type type,
        long revision,
        Instant time,
        Bytes key,
        Bytes subject,
        Optional<Change> version,
        long beforeRevision) {
    /** What a consumer must do to keep its copy of the records correct. */
    public enum Type {
        /** Store the record. */
        PUT,
        /** Delete the record. */
        DELETE,
        /** Delete the subject's records, or stop using them. */
        HIDE,
        /** Delete the subject's records. A PUT of each follows. */
        RESTORE,
        /** Delete the subject's records, and everything that was derived from them. */
        ERASE,
        /** Delete the record's versions before beforeRevision. */
        PURGE
    }

    /** An unknown type fails the page, because a consumer that skipped it might keep records that it must delete. */
    static FeedChange decode(Message change) {
        return new FeedChange(
                Type.valueOf(change.text("type")),
                change.number("revision"),
                change.time("time_ms"),
                change.bytes("key"),
                change.bytes("subject"),
                change.has("version") ? Optional.of(Change.decode(change.message("version"))) : Optional.empty(),
                change.number("before_revision"));
    }
}
