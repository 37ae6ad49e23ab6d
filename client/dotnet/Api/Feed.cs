// SPDX-License-Identifier: Apache-2.0
//
// Reads the change feed (docs/change-feed.md).

using System.Runtime.CompilerServices;

namespace Strongroom;

/// <summary>What a consumer of the change feed must do to keep its copy of the records correct.</summary>
public enum FeedType
{
    /// <summary>Store the record.</summary>
    Put = 1,

    /// <summary>Delete the record.</summary>
    Delete,

    /// <summary>Delete the subject's records, or stop using them.</summary>
    Hide,

    /// <summary>Delete the subject's records. A put of each of its current records follows.</summary>
    Restore,

    /// <summary>Delete the subject's records, and everything that was derived from them.</summary>
    Erase,

    /// <summary>Delete the record's versions before <see cref="FeedChange.BeforeRevision"/>.</summary>
    Purge,
}

/// <summary>One change in the change feed. A field that does not apply to its type is empty, 0, or null.</summary>
/// <param name="Type">What the consumer must do.</param>
/// <param name="Revision">Its place in the feed. A put may have an earlier ModRevision.</param>
/// <param name="Time">When it was committed.</param>
/// <param name="Key">For Put, Delete, and Purge.</param>
/// <param name="Subject">For Hide, Restore, and Erase: a prefix, such as "person/4711/".</param>
/// <param name="Version">For Put and Delete.</param>
/// <param name="BeforeRevision">For Purge.</param>
public sealed record FeedChange(FeedType Type, long Revision, DateTimeOffset Time, Bytes Key, Bytes Subject, Change? Version,
    long BeforeRevision)
{
    internal static FeedChange Decode(Message change) => new(change.Choice<FeedType>("type"), change.Number("revision"),
        change.Time("time_ms"), change.Bytes("key"), change.Bytes("subject"),
        change.Child("version") is { Exists: true } version ? Change.Decode(version) : null, change.Number("before_revision"));
}

/// <summary>One page of the change feed.</summary>
/// <param name="Changes">Any page can have none.</param>
/// <param name="Position">Store it atomically with the effect of the changes, also if there are none.</param>
/// <param name="More">False if the feed has reached the current revision.</param>
/// <param name="CompleteRevision">All changes up to it have been returned. 0: the records at the start are not complete yet.</param>
/// <param name="Retained">Whether one retention or hold covers the keys. If not, a compaction can invalidate the position.</param>
public sealed record FeedPage(IReadOnlyList<FeedChange> Changes, Bytes Position, bool More, long CompleteRevision, bool Retained);

public sealed partial class StrongroomClient
{
    /// <summary>Returns one page of the change feed, and does not wait for changes.</summary>
    /// <param name="keys">A prefix, or a key pattern such as "person/*/".</param>
    /// <param name="position">That of the previous page. Without it, the feed starts with a put for each current record.</param>
    /// <param name="afterRevision">Without a position, starts after this revision instead.</param>
    /// <param name="pageSize">The most changes in the page. 0: as many as fit in about 1 MiB.</param>
    /// <exception cref="CompactedException">The changes are no longer retained. Discard your copy, and start again.</exception>
    /// <exception cref="ReplacedException">A takeover has invalidated the position. Do the same. The detail "fork_revision" shows where.</exception>
    public async Task<FeedPage> ChangesAsync(string keys, Bytes position = default, long afterRevision = 0, int pageSize = 0,
        CancellationToken cancellationToken = default)
    {
        // A position is valid only for the same range and pattern, so all clients derive them alike (decision 0268).
        string prefix = keys.Split('*')[0];
        Message page = await CallAsync("strongroom/history/changes", request => KeyRange.Of(prefix, isPrefix: true).Write(request)
            .Text("pattern", prefix == keys ? "" : keys).Bytes("position", position)
            .Number("after_revision", position.IsEmpty ? afterRevision : 0).Number("limit", pageSize), cancellationToken).ConfigureAwait(false);
        return new FeedPage(page.Children("changes").ConvertAll(FeedChange.Decode), page.Bytes("position"), page.Flag("more"),
            page.Number("complete_revision"), page.Flag("retained"));
    }

    /// <summary>Yields the pages of <see cref="ChangesAsync"/> until it is canceled or a page fails.</summary>
    /// <param name="interval">The pause once the feed is current; by default, five seconds. Each poll can be an audit entry.</param>
    public async IAsyncEnumerable<FeedPage> FollowChangesAsync(string keys, Bytes position = default, TimeSpan? interval = null,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        while (true)
        {
            FeedPage page = await ChangesAsync(keys, position, cancellationToken: cancellationToken).ConfigureAwait(false);
            yield return page;
            position = page.Position;
            if (!page.More)
            {
                await Task.Delay(interval ?? TimeSpan.FromSeconds(5), cancellationToken).ConfigureAwait(false);
            }
        }
    }
}
