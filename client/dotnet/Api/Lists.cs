// SPDX-License-Identifier: Apache-2.0
//
// Reads a prefix of any size in batches, all at the revision of the first.
//
// A cursor has the format of the Python library. It is untrusted input, so it omits the prefix, which a forged one then
// cannot leave. It has no revision, because a forged one would reveal deleted records.

using System.Runtime.CompilerServices;

namespace Strongroom;

/// <summary>The options of a list.</summary>
public sealed record ListOptions
{
    /// <summary>Lists the records as they were at this revision. 0: the newest.</summary>
    public long Revision { get; init; }

    /// <summary>Reverses the order. Each batch then scans all keys before it, so keep the range small.</summary>
    public bool Descending { get; init; }

    /// <summary>Omits the values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>The most records that one request returns. A response also ends at about 1 MiB.</summary>
    public int BatchSize { get; init; } = 1000;
}

/// <summary>One page of a list or a lookup.</summary>
public sealed class Page(IReadOnlyList<Record> records, string? cursor)
{
    /// <summary>The records. Only the last page has fewer than the limit.</summary>
    public IReadOnlyList<Record> Records => records;

    /// <summary>
    /// Where the next page starts, or null if there is none. It is safe in a URL and valid in any process. It can reveal the
    /// key or the indexed value of the last record.
    /// </summary>
    public string? Cursor => cursor;
}

public sealed partial class StrongroomClient
{
    /// <summary>Yields the records with the prefix, in key order and at one revision.</summary>
    /// <exception cref="RejectedException">READ_ERASED: an erasure changed the records. Discard them, and list again.</exception>
    public IAsyncEnumerable<Record> ListAsync(Bytes prefix, ListOptions? options = null, CancellationToken cancellationToken = default) =>
        ListRangeAsync(KeyRange.Of(prefix, isPrefix: true), options ?? new ListOptions(), cancellationToken);

    /// <summary>Returns up to <paramref name="limit"/> records with the prefix, after the cursor of the previous page.</summary>
    public async Task<Page> ListPageAsync(Bytes prefix, int limit, string? cursor = null, ListOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(limit);
        options ??= new ListOptions();
        // One more record shows whether there is another page.
        options = options with { BatchSize = (int)Math.Min(options.BatchSize, limit + 1L) };
        var range = KeyRange.Of(prefix, isPrefix: true);
        if (!string.IsNullOrEmpty(cursor))
        {
            range = range.After(DecodeCursor(prefix, cursor, options.Descending), options.Descending);
        }
        List<Record> records = [];
        await foreach (Record record in ListRangeAsync(range, options, cancellationToken).ConfigureAwait(false))
        {
            if (records.Count == limit)
            {
                return new Page(records, EncodeCursor(prefix, records[^1].Key, options.Descending));
            }
            records.Add(record);
        }
        return new Page(records, null);
    }

    private async IAsyncEnumerable<Record> ListRangeAsync(KeyRange range, ListOptions options, [EnumeratorCancellation] CancellationToken token)
    {
        long revision = options.Revision;
        for (long? left = null; ;)
        {
            Message batch = await RangeAsync(request => range.Write(request).Number("limit", options.BatchSize).Flag("keys_only", options.KeysOnly)
                .Text("sort_order", options.Descending ? "DESCEND" : "NONE"), revision, stale: false, token).ConfigureAwait(false);
            if (left is not null && batch.Number("count") != left) // only an erasure changes the number of records at a revision
            {
                const string Text = "an erasure changed the records during the read: read again";
                throw new Failure(null, Text, Outcome.NotApplied, Retry.Never) { Reason = "READ_ERASED" }.ToException();
            }
            List<Record> records = batch.Children("kvs").ConvertAll(Record.Decode);
            foreach (Record record in records)
            {
                token.ThrowIfCancellationRequested();
                yield return record;
            }
            if (!batch.Flag("more"))
            {
                yield break;
            }
            range = records is [.., var last] ? range.After(last.Key, options.Descending) : throw new ProtocolException("the list does not advance");
            revision = revision > 0 ? revision : batch.Revision;
            left = batch.Number("count") - records.Count;
        }
    }

    private static string EncodeCursor(Bytes prefix, Bytes key, bool descending) =>
        (descending ? "d" : "a") + Convert.ToBase64String(key.Span[prefix.Length..]).TrimEnd('=').Replace('+', '-').Replace('/', '_');

    private static Bytes DecodeCursor(Bytes prefix, string cursor, bool descending)
    {
        string base64 = cursor[1..].Replace('-', '+').Replace('_', '/');
        byte[] suffix = new byte[base64.Length];
        bool isBase64 = Convert.TryFromBase64String(base64.PadRight((base64.Length + 3) / 4 * 4, '='), suffix, out int size);
        byte[] key = [.. prefix.Span, .. suffix.AsSpan(0, size)];
        return isBase64 && key.Length > 0 && EncodeCursor(prefix, key, descending) == cursor
            ? key
            : throw new InvalidException("the cursor is not from this list");
    }
}
