// SPDX-License-Identifier: Apache-2.0
//
// Looks up records in an index (docs/api.md, "Indexes").

namespace Strongroom;

/// <summary>A lookup in an index. It needs a value, a bound, or <see cref="All"/>.</summary>
/// <param name="index">The name from <c>strongroom index create</c>.</param>
/// <param name="values">The values of the first fields. "42" finds both the string and the number.</param>
public sealed class Query(string index, params string[] values)
{
    /// <summary>The inclusive bound of the field after those with values. A time field takes times such as "2026-03".</summary>
    public string Start { get; init; } = "";

    /// <summary>The exclusive bound of that field. Empty: none.</summary>
    public string End { get; init; } = "";

    /// <summary>Allows a lookup without values and bounds, which finds all indexed records.</summary>
    public bool All { get; init; }

    /// <summary>Finds only the keys that begin with it.</summary>
    public Bytes Prefix { get; init; }

    /// <summary>Reverses the order.</summary>
    public bool Descending { get; init; }

    /// <summary>Omits the records' values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>The most records that one request returns, up to 1,000. The audit log counts them all as read.</summary>
    public int BatchSize { get; init; } = 100;

    internal Fields Write(Fields request, int limit) => request.Text("index", index).Texts("values", values)
        .Text("start", Start).Text("end", End).Flag("all", All).Bytes("prefix", Prefix).Flag("descending", Descending)
        .Flag("keys_only", KeysOnly).Number("limit", BatchSize > 0 ? Math.Min(limit, BatchSize) : limit);
}

public sealed partial class StrongroomClient
{
    /// <summary>
    /// Yields the matching records that the caller may read, in the order of their indexed values. Each batch shows the
    /// current state.
    /// </summary>
    public IAsyncEnumerable<Record> FindAsync(Query query, CancellationToken cancellationToken = default) =>
        ReadPagesAsync("strongroom/index/find", request => query.Write(request, query.BatchSize),
            page => page.Children("kvs").Select(Record.Decode), cancellationToken);

    /// <summary>Returns up to <paramref name="limit"/> matching records, after the cursor of the previous page.</summary>
    public async Task<Page> FindPageAsync(Query query, int limit, string? cursor = null, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(limit);
        cursor ??= "";
        if (cursor.Length % 2 != 0 || !cursor.All(char.IsAsciiHexDigit))
        {
            throw new InvalidException("the cursor is not from a lookup");
        }
        Bytes pageToken = Convert.FromHexString(cursor);
        List<Record> records = [];
        do
        {
            Message batch = await CallAsync("strongroom/index/find",
                request => query.Write(request, limit - records.Count).Bytes("page_token", pageToken), cancellationToken).ConfigureAwait(false);
            records.AddRange(batch.Children("kvs").Select(Record.Decode));
            pageToken = batch.Bytes("next_page_token");
        } while (!pageToken.IsEmpty && records.Count < limit);
        return new Page(records, pageToken.IsEmpty ? null : Convert.ToHexString(pageToken.Span));
    }
}
