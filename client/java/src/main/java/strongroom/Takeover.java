// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.util.HexFormat;

/**
 * The move of a client to a cluster that has taken over from its own, by a promotion, a restore, or a recovery.
 *
 * @param previousClusterId the cluster that the client has left, as 16 hexadecimal digits
 * @param clusterId the cluster that it uses now, in the same form
 */
public record Takeover(String previousClusterId, String clusterId) {
    /** Takes the two IDs in decimal, as responses have them. */
    static Takeover between(String previousId, String id) {
        return new Takeover(hex(previousId), hex(id));
    }

    private static String hex(String decimal) {
        return HexFormat.of().toHexDigits(Long.parseUnsignedLong(decimal));
    }
}
