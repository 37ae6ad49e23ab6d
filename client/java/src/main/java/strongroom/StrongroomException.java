// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/**
 * The failure of a call. Catch a subclass, or compare the {@link #reason}; never parse the message. A write that fails had no
 * effect, unless its {@link #outcome} differs. The message contains no value, password, or token, but the server may name a key.
 */
@SuppressWarnings("serial")
public abstract class StrongroomException extends RuntimeException {
    private final String reason;
    private final int grpcCode;
    private final Outcome outcome;
    private final Map<String, String> details;

    private StrongroomException(Failure failure, Outcome outcome) {
        super((outcome == Outcome.UNKNOWN ? "the outcome of the write is unknown: " : "") + failure.message());
        this.outcome = outcome;
        reason = failure.reason();
        grpcCode = failure.code();
        Map<String, String> rest = new HashMap<>(failure.metadata());
        rest.keySet().removeAll(Set.of("outcome", "retry", "settled")); // these are only about the last attempt
        details = Map.copyOf(rest);
    }

    static StrongroomException invalid(String message) {
        return Failure.local(Invalid::new, message).notApplied();
    }

    /** Returns the server's stable name for the error, such as "SUBJECT_HELD". It is empty for an error of the library. */
    public String reason() {
        return reason;
    }

    /** Returns the server's gRPC status code, or 0 for an error of the library. */
    public int grpcCode() {
        return grpcCode;
    }

    /** Returns whether the call took effect. */
    public Outcome outcome() {
        return outcome;
    }

    /** Returns the details of the reason, such as "index" or "pending_id". */
    public Map<String, String> details() {
        return details;
    }

    /** The write may have taken effect, or still may. Resolve that with {@link Client#repeating} before you write the record again. */
    public static final class OutcomeUnknown extends StrongroomException {
        private final String requestId;

        OutcomeUnknown(Failure failure, String requestId) {
            super(failure, Outcome.UNKNOWN);
            this.requestId = requestId;
        }

        /** Returns the ID for {@link Client#repeating}. */
        public String requestId() {
            return requestId;
        }
    }

    /** The write took effect once, but its response was not kept. */
    public static final class ResponseLost extends StrongroomException {
        ResponseLost(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }

    /** The deadline expired. The message describes each node that could not be used. */
    public static final class Timeout extends StrongroomException {
        Timeout(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }

    /** The index or the blob does not exist. */
    public static final class NotFound extends StrongroomException {
        NotFound(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }

    /** An argument or a setting is invalid. */
    public static final class Invalid extends StrongroomException {
        Invalid(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }

    /** The user is unknown, the password is wrong, or the client has no valid identity token. */
    public static final class Unauthenticated extends StrongroomException {
        Unauthenticated(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }

    /** The user lacks the permission. */
    public static final class Denied extends StrongroomException {
        Denied(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }

    /** Another record has this value in the unique index that the detail "index" names. */
    public static final class Duplicate extends StrongroomException {
        Duplicate(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }

    /** The revision, the time, or the position of a change feed is no longer in the history. */
    public static final class Compacted extends StrongroomException {
        Compacted(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }

    /** The upload has expired, or has lost a chunk. */
    public static final class Expired extends StrongroomException {
        Expired(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }

    /** The client does not follow the cluster that has replaced its own, or a takeover has invalidated a feed's position. */
    public static final class Replaced extends StrongroomException {
        Replaced(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }

    /** The server rejected the call for another {@link #reason}, such as a legal hold or a full disk. */
    public static final class Rejected extends StrongroomException {
        Rejected(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }

    /** A stored value or chunk cannot be decoded. */
    public static final class Corrupt extends StrongroomException {
        Corrupt(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }

    /** The client has too many open calls, or a response is too large for it. */
    public static final class Limit extends StrongroomException {
        Limit(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }

    /** The application closed the client. From a repeat with the reason REQUEST_CANCELED: the canceled write had no effect. */
    public static final class Closed extends StrongroomException {
        Closed(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }

    /** The response is invalid, or is not from a node. */
    public static final class Protocol extends StrongroomException {
        Protocol(Failure failure, Outcome outcome) {
            super(failure, outcome);
        }
    }
}
