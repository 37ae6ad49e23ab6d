// SPDX-License-Identifier: Apache-2.0
//
// Gets, puts, updates, deletes, and counts records.

using System.Diagnostics;
using System.Text.Json;

namespace Strongroom;

/// <summary>A key with its value.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">The value. It is empty if only keys were requested.</param>
/// <param name="CreateRevision">The revision of the put that created the key.</param>
/// <param name="ModRevision">The revision of its last put.</param>
/// <param name="Version">1 on creation, and incremented by each put.</param>
/// <param name="Lease">The ID of its lease, or 0.</param>
public sealed record Record(Bytes Key, Bytes Value, long CreateRevision, long ModRevision, long Version, long Lease)
{
    /// <summary>Whether the value only describes a blob, which <see cref="StrongroomClient.OpenBlobAsync"/> reads.</summary>
    public bool IsBlob => Value.Span.StartsWith("strongroom-blob:1 size="u8);

    /// <summary>Parses the value as JSON. By default, it uses the options of ASP.NET, in which names are in camel case.</summary>
    /// <exception cref="InvalidException">The value is not JSON of this type.</exception>
    public T? Json<T>(JsonSerializerOptions? options = null)
    {
        try
        {
            return JsonSerializer.Deserialize<T>(Value.Span, options ?? WebOptions);
        }
        catch (JsonException)
        {
            throw new InvalidException($"the value is not JSON of the type {typeof(T).Name}"); // without the cause, which may quote it
        }
    }

    private static readonly JsonSerializerOptions WebOptions = new(JsonSerializerDefaults.Web);

    internal static Record Decode(Message kv) => new(kv.Bytes("key"), kv.Bytes("value"), kv.Number("create_revision"),
        kv.Number("mod_revision"), kv.Number("version"), kv.Number("lease"));
}

public sealed partial class StrongroomClient
{
    /// <summary>Returns the record, or null. To read it as it was at a time, pass the result of <see cref="RevisionAtAsync"/>.</summary>
    /// <exception cref="CompactedException">The revision is no longer retained.</exception>
    public async Task<Record?> GetAsync(Bytes key, long revision = 0, bool stale = false, CancellationToken cancellationToken = default)
    {
        Message response = await RangeAsync(request => request.Bytes("key", key), revision, stale, cancellationToken).ConfigureAwait(false);
        return response.Children("kvs") is [var kv] ? Record.Decode(kv) : null;
    }

    /// <summary>Writes a record, and returns the revision of the write.</summary>
    /// <exception cref="DuplicateException">It violates a unique index.</exception>
    public Task<long> PutAsync(Bytes key, Bytes value, RequestId? repeat = null, CancellationToken cancellationToken = default) =>
        WriteAsync("kv/put", request => request.Bytes("key", key).Bytes("value", value), response => response.Revision, repeat,
            cancellationToken);

    /// <summary>Replaces a record with a value that is computed from it, and returns the revision of the write. It keeps its lease.</summary>
    /// <param name="modify">
    /// Gets the record, or null if the key does not exist. If another write comes first, it runs again with the new record, so it
    /// must have no side effects. It can throw to write nothing.
    /// </param>
    /// <exception cref="StrongroomTimeoutException">Conflicts have outlasted the timeout.</exception>
    /// <exception cref="OutcomeUnknownException">Only a read shows whether the value was written.</exception>
    public async Task<long> UpdateAsync(Bytes key, Func<Record?, Bytes> modify, CancellationToken cancellationToken = default)
    {
        long start = Stopwatch.GetTimestamp();
        Record? record = await GetAsync(key, cancellationToken: cancellationToken).ConfigureAwait(false);
        do
        {
            TransactionResult result = await TransactionAsync([Condition.ModRevision(key, Relation.Equal, record?.ModRevision ?? 0)],
                [Operation.PutWithLease(key, modify(record), record?.Lease ?? 0)], [Operation.Get(key)],
                cancellationToken: cancellationToken).ConfigureAwait(false);
            if (result.Succeeded)
            {
                return result.Revision;
            }
            record = result.Responses[0].Records.SingleOrDefault();
        }
        while (timeout == Timeout.InfiniteTimeSpan || Stopwatch.GetElapsedTime(start) < timeout);
        throw new StrongroomTimeoutException("deadline exceeded: other writes kept changing the record");
    }

    /// <summary>Deletes a record, or with <paramref name="prefix"/> all whose keys begin with the key. Returns their number.</summary>
    public Task<long> DeleteAsync(Bytes key, bool prefix = false, RequestId? repeat = null, CancellationToken cancellationToken = default) =>
        WriteAsync("kv/deleterange", Operation.Delete(key, prefix).WriteRequest, response => response.Number("deleted"), repeat,
            cancellationToken);

    /// <summary>Returns the number of keys with the prefix.</summary>
    public async Task<long> CountAsync(Bytes prefix, CancellationToken cancellationToken = default)
    {
        Message response = await CallAsync("kv/range", request => KeyRange.Of(prefix, isPrefix: true).Write(request).Flag("count_only", true),
            cancellationToken).ConfigureAwait(false);
        return response.Number("count");
    }

    // Reads about 1 MiB at most, also from the retained history below the compact revision.
    private Task<Message> RangeAsync(Action<Fields> write, long revision, bool stale, CancellationToken token)
    {
        byte[] body = Fields.Encode(request => write(request.Number("revision", revision).Flag("serializable", stale)));
        (string, string)[] headers =
            [.. attribution, ("Grpc-Metadata-Strongroom-Retained", "true"), ("Grpc-Metadata-Strongroom-Page-Bytes", "1048576")];
        var call = new Call("kv/range", body, timeout) { Headers = headers, IsStale = stale };
        return Tracing.RunAsync(call, () => session.RunAsync(call, token));
    }
}
