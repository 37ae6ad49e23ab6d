// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.time.LocalDate;
import java.util.Optional;

/**
 * A subject's retain-until date.
 *
 * @param until the last day of the retention, in UTC; empty if the subject's period applies
 * @param pendingId the ID of the pending action that would shorten the retention, or 0
 */
public record Retention(Optional<LocalDate> until, long pendingId) {
    static Retention decode(Message response) {
        return new Retention(
                Optional.of(response.text("retain_until"))
                        .filter(date -> !date.isEmpty())
                        .map(LocalDate::parse),
                response.number("pending_id"));
    }
}
