// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.time.Instant;

/**
 * One version in the history of a key.
 *
 * @param record the version; a deletion has only the key and modRevision
 * @param deleted whether it is a deletion
 * @param time when it was committed
 * @param size of the value, in bytes
 * @param author the user or the certificate that wrote it; empty if the cluster did
 * @param onBehalfOf the end user that the write named, or empty
 * @param purpose the purpose that the write named, or empty
 * @param endUserVerified whether the write had a valid token of the end user; if not, onBehalfOf is only claimed, whatever its form
 */
public record Change(
        KeyValue record,
        boolean deleted,
        Instant time,
        long size,
        String author,
        String onBehalfOf,
        String purpose,
        boolean endUserVerified) {
    static Change decode(Message version) {
        return new Change(
                KeyValue.decode(version.message("kv")),
                version.flag("deleted"),
                version.time("time_ms"),
                version.number("size"),
                version.text("author"),
                version.text("on_behalf_of"),
                version.text("purpose"),
                version.flag("end_user_verified"));
    }
}
