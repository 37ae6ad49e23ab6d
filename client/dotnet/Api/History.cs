// SPDX-License-Identifier: Apache-2.0
//
// Reads the earlier versions of records (docs/api.md, "History").

using System.Runtime.CompilerServices;

namespace Strongroom;

/// <summary>One version in the history of a key.</summary>
/// <param name="Record">The record. That of a deletion has only Key and ModRevision.</param>
/// <param name="Deleted">Whether it is a deletion.</param>
/// <param name="Time">When it was committed.</param>
/// <param name="Size">The size of the value in bytes, even if only keys were requested.</param>
/// <param name="Author">The user or the certificate that wrote it. Empty if the cluster did.</param>
/// <param name="OnBehalfOf">The end user that the call stated, or empty.</param>
/// <param name="Purpose">The purpose that the call stated, or empty.</param>
public sealed record Change(Record Record, bool Deleted, DateTimeOffset Time, long Size, string Author, string OnBehalfOf, string Purpose)
{
    /// <summary>Whether the call had a valid token of the end user. If not, OnBehalfOf is only claimed, whatever its form.</summary>
    public bool EndUserVerified { get; init; }

    internal static Change Decode(Message version) => new(Record.Decode(version.Child("kv")), version.Flag("deleted"),
        version.Time("time_ms"), version.Number("size"), version.Text("author"), version.Text("on_behalf_of"), version.Text("purpose"))
    {
        EndUserVerified = version.Flag("end_user_verified"),
    };
}

/// <summary>Selects a part of the history, and its order. All bounds are inclusive.</summary>
public sealed record HistoryOptions
{
    /// <summary>Lists every key that begins with the key, even if it is deleted now.</summary>
    public bool Prefix { get; init; }

    /// <summary>Omits the values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>Lists each key's versions in the order of their commits. The keys always ascend.</summary>
    public bool OldestFirst { get; init; }

    /// <summary>The first revision, or 0 for no bound.</summary>
    public long MinRevision { get; init; }

    /// <summary>The last revision, or 0 for no bound.</summary>
    public long MaxRevision { get; init; }

    /// <summary>The earliest commit time.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>The latest commit time.</summary>
    public DateTimeOffset? Until { get; init; }

    /// <summary>The most versions that one request returns.</summary>
    public int BatchSize { get; init; } = 100;

    internal void Write(Fields request, Bytes key) => KeyRange.Of(key, Prefix).Write(request)
        .Number("limit", BatchSize).Flag("with_values", !KeysOnly).Flag("oldest_first", OldestFirst)
        .Number("min_revision", MinRevision).Number("max_revision", MaxRevision)
        .Number("min_time_ms", Math.Max(Since?.ToUnixTimeMilliseconds() ?? 0, 0))
        .Number("max_time_ms", Until is { } until ? Math.Max(until.ToUnixTimeMilliseconds(), 1) : 0); // 0 would mean no bound
}

public sealed partial class StrongroomClient
{
    /// <summary>Returns the revision that was current at a time.</summary>
    /// <exception cref="CompactedException">That revision is no longer retained.</exception>
    public async Task<long> RevisionAtAsync(DateTimeOffset time, CancellationToken cancellationToken = default)
    {
        Message response = await CallAsync("strongroom/history/revision-at",
            request => request.Number("time_ms", Math.Max(time.ToUnixTimeMilliseconds(), 0)), cancellationToken).ConfigureAwait(false);
        return response.Number("revision");
    }

    /// <summary>Yields the retained versions of a key, by default newest first.</summary>
    public IAsyncEnumerable<Change> HistoryAsync(Bytes key, HistoryOptions? options = null, CancellationToken cancellationToken = default) =>
        ReadPagesAsync("strongroom/history/list", request => (options ?? new HistoryOptions()).Write(request, key),
            page => page.Children("versions").Select(Change.Decode), cancellationToken);

    // Any page can be empty, because its work is limited. Only a missing token marks the end.
    private async IAsyncEnumerable<T> ReadPagesAsync<T>(string path, Action<Fields> write, Func<Message, IEnumerable<T>> decode,
        [EnumeratorCancellation] CancellationToken token)
    {
        Bytes pageToken = default;
        do
        {
            Message page = await CallAsync(path, request => write(request.Bytes("page_token", pageToken)), token).ConfigureAwait(false);
            foreach (T item in decode(page))
            {
                token.ThrowIfCancellationRequested();
                yield return item;
            }
            pageToken = page.Bytes("next_page_token");
        } while (!pageToken.IsEmpty);
    }
}
