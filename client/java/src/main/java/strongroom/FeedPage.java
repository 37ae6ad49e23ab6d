// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.util.List;

/**
 * One page of the change feed.
 *
 * @param changes in their order; any page can have none
 * @param position store it atomically with the effect of the changes, also if there are none
 * @param more false if the feed has reached the current revision
 * @param completeRevision all changes up to it have been returned; 0 until the records at the start are complete
 * @param retained whether one retention or hold covers the keys. If not, a compaction can invalidate the position
 */
public record FeedPage(
        List<FeedChange> changes, Bytes position, boolean more, long completeRevision, boolean retained) {
    static FeedPage decode(Message page) {
        return new FeedPage(
                page.list("changes", FeedChange::decode),
                page.bytes("position"),
                page.flag("more"),
                page.number("complete_revision"),
                page.flag("retained"));
    }
}
