// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Creates the request IDs of a client, as 32 hexadecimal digits: the time (12), a hash of the identity (4), and a random
 * number (16). The cluster deduplicates only for one identity and a limited time, so a repeat must check both.
 */
final class RequestIds {
    /** The cluster keeps IDs for ten minutes. The margin covers the time in transit, and clock skew. */
    static final long WINDOW_MS = 9 * 60_000;

    static final long CLOCK_AHEAD_MS = 60_000;

    private static final int DIGITS = 32;
    private static final String CANCELED = "-canceled";

    private final int identityHash;
    private final AtomicLong next = new AtomicLong(new SecureRandom().nextLong());

    RequestIds(String identity) {
        identityHash = identity.hashCode() & 0xffff;
    }

    /**
     * Marks the ID that the application gets for a canceled write, so that its repeat is sent as a cancellation. The cluster knows
     * nothing of a write that was canceled before it was sent, so a plain repeat would execute it, and overwrite newer writes.
     */
    static String markCanceled(String id) {
        return id + CANCELED;
    }

    static String withoutMark(String id) {
        return id.endsWith(CANCELED) ? id.substring(0, id.length() - CANCELED.length()) : id;
    }

    /** Appends the cluster of a write that must stay with it, so that a repeat in any client can check that. */
    static String withCluster(String id, String clusterId) {
        return clusterId.isEmpty() ? id : id + "-" + clusterId;
    }

    /** Returns the cluster that {@link #withCluster} has appended, or "". */
    static String clusterOf(String text) {
        return withoutMark(text).substring(DIGITS).replace("-", "");
    }

    /** Returns the part that the cluster gets. */
    static String digitsOf(String text) {
        return text.substring(0, DIGITS);
    }

    String create() {
        HexFormat hex = HexFormat.of();
        return hex.toHexDigits(System.currentTimeMillis() << 16 | identityHash)
                + hex.toHexDigits(next.getAndIncrement());
    }

    /** Returns how long ago the ID was created, or WINDOW_MS if the cluster may not recognize it from this client. */
    long ageMs(String id) {
        long age = System.currentTimeMillis() - HexFormat.fromHexDigitsToLong(id, 0, 12);
        return HexFormat.fromHexDigits(id, 12, 16) != identityHash || age < -CLOCK_AHEAD_MS
                ? WINDOW_MS
                : Math.max(age, 0);
    }
}
