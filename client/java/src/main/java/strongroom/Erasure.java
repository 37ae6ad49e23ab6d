// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.time.Instant;
import java.util.Optional;

/**
 * The last erasure of a subject.
 *
 * @param state its progress
 * @param due the estimated end of the grace period, if the subject is hidden
 * @param held whether a legal hold blocks an erasure
 */
public record Erasure(State state, Optional<Instant> due, boolean held) {
    /** The progress of an erasure. */
    public enum State {
        /** None was requested, it was canceled, or the subject was written again. */
        NONE,
        /** It is in its grace period, and can still be canceled. */
        HIDDEN,
        /** The records are deleted, but a member or a backup target may still have the key. */
        DESTROYING,
        /** The key is destroyed. */
        COMPLETE
    }

    static Erasure decodeErase(Message response) {
        return new Erasure(
                response.has("hidden") ? State.HIDDEN : State.DESTROYING, dueOf(response.message("hidden")), false);
    }

    static Erasure decodeQuery(Message response) {
        State state = response.has("state") ? State.valueOf(response.text("state")) : State.NONE;
        return new Erasure(state, dueOf(response), response.flag("held"));
    }

    private static Optional<Instant> dueOf(Message message) {
        return message.has("due_ms") ? Optional.of(message.time("due_ms")) : Optional.empty();
    }
}
