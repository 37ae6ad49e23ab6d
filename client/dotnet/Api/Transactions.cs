// SPDX-License-Identifier: Apache-2.0
//
// Builds and runs transactions. Each kind of condition sets its target and its value together, so they cannot disagree.
// Conditions and operations copy their arguments, because the caller may reuse a buffer before it runs the transaction.

namespace Strongroom;

/// <summary>How a condition compares the record's field with its own value.</summary>
public enum Relation
{
    /// <summary>The field equals the value.</summary>
    Equal,

    /// <summary>The field differs from the value.</summary>
    NotEqual,

    /// <summary>The field is less than the value.</summary>
    Less,

    /// <summary>The field is greater than the value.</summary>
    Greater,
}

/// <summary>A condition of a transaction. The numbers of a missing key are 0.</summary>
public sealed class Condition
{
    private Condition(Bytes key, string target, Relation relation, Action<Fields> writeValue)
    {
        string result = relation switch
        {
            Relation.Equal => "EQUAL",
            Relation.NotEqual => "NOT_EQUAL",
            Relation.Less => "LESS",
            Relation.Greater => "GREATER",
            _ => throw new ArgumentOutOfRangeException(nameof(relation)),
        };
        key = key.ToArray();
        Write = compare => writeValue(compare.Bytes("key", key).Text("target", target).Text("result", result));
    }

    internal Action<Fields> Write { get; }

    /// <summary>Holds if the key exists.</summary>
    public static Condition Exists(Bytes key) => CreateRevision(key, Relation.Greater, 0);

    /// <summary>Holds if the key does not exist.</summary>
    public static Condition Missing(Bytes key) => CreateRevision(key, Relation.Equal, 0);

    /// <summary>Compares the revision of the key's last put. Use this to detect a change.</summary>
    public static Condition ModRevision(Bytes key, Relation relation, long revision) =>
        new(key, "MOD", relation, compare => compare.Number("mod_revision", revision));

    /// <summary>Compares the revision at which the key was created.</summary>
    public static Condition CreateRevision(Bytes key, Relation relation, long revision) =>
        new(key, "CREATE", relation, compare => compare.Number("create_revision", revision));

    /// <summary>Compares the key's version, which can recur after a delete or a takeover.</summary>
    public static Condition Version(Bytes key, Relation relation, long version) =>
        new(key, "VERSION", relation, compare => compare.Number("version", version));

    /// <summary>Compares the key's value. It never holds for a missing key.</summary>
    public static Condition Value(Bytes key, Relation relation, Bytes value)
    {
        value = value.ToArray();
        return new(key, "VALUE", relation, compare => compare.Bytes("value", value));
    }
}

/// <summary>An operation of a transaction. With <c>previous</c>, its response has the records that it replaced or deleted.</summary>
public sealed class Operation
{
    private readonly string kind;

    private Operation(string kind, Action<Fields> writeRequest) => (this.kind, WriteRequest) = (kind, writeRequest);

    internal Action<Fields> WriteRequest { get; }

    internal Action<Fields> Write => operation => operation.Child(kind, WriteRequest);

    internal static Operation PutWithLease(Bytes key, Bytes value, long lease) =>
        new("request_put", request => request.Bytes("key", key).Bytes("value", value).Number("lease", lease));

    internal bool IsRead => kind == "request_range";

    /// <summary>Reads a record, or with <paramref name="prefix"/> up to <paramref name="limit"/> records; 0 is no limit.</summary>
    public static Operation Get(Bytes key, bool prefix = false, int limit = 0)
    {
        key = key.ToArray();
        return new("request_range", request => KeyRange.Of(key, prefix).Write(request).Number("limit", limit));
    }

    /// <summary>Writes a record.</summary>
    public static Operation Put(Bytes key, Bytes value, bool previous = false)
    {
        key = key.ToArray();
        value = value.ToArray();
        return new("request_put", request => request.Bytes("key", key).Bytes("value", value).Flag("prev_kv", previous));
    }

    /// <summary>Deletes a record, or all with a prefix. An empty prefix is rejected, because it would delete every record.</summary>
    public static Operation Delete(Bytes key, bool prefix = false, bool previous = false)
    {
        key = key.ToArray();
        return new("request_delete_range", request => KeyRange.Of(key, prefix && !key.IsEmpty).Write(request).Flag("prev_kv", previous));
    }

    /// <summary>Puts the result of <see cref="StrongroomClient.UploadBlobAsync"/> at its key.</summary>
    public static Operation PublishBlob(BlobUpload upload) => new("request_put",
        request => request.Bytes("key", upload.Key).Child("blob", blob => blob.Bytes("upload", upload.Token).Number("size", upload.Size)));

    /// <summary>Puts the blob that <paramref name="source"/> had before the transaction, within its subject. No data is copied.</summary>
    public static Operation CopyBlob(Bytes source, Bytes key)
    {
        source = source.ToArray();
        key = key.ToArray();
        return new("request_put", request => request.Bytes("key", key).Child("blob", blob => blob.Bytes("copy", source)));
    }

    /// <summary>Copies a blob, and deletes <paramref name="source"/>.</summary>
    public static Operation MoveBlob(Bytes source, Bytes key)
    {
        source = source.ToArray();
        key = key.ToArray();
        return new("request_txn", request => request.Children("success", [CopyBlob(source, key).Write, Delete(source).Write]));
    }
}

/// <summary>The result of one operation.</summary>
/// <param name="Records">Those that it read, or the previous ones if they were requested.</param>
/// <param name="Total">The number of keys in the range, ignoring the limit; or of deleted keys.</param>
/// <param name="More">Whether the limit has omitted records.</param>
public sealed record OperationResponse(IReadOnlyList<Record> Records, long Total, bool More)
{
    internal static OperationResponse Decode(Message response)
    {
        if (response.Child("response_range") is { Exists: true } range)
        {
            return new(range.Children("kvs").ConvertAll(Record.Decode), range.Number("count"), range.Flag("more"));
        }
        if (response.Child("response_delete_range") is { Exists: true } delete)
        {
            return new(delete.Children("prev_kvs").ConvertAll(Record.Decode), delete.Number("deleted"), false);
        }
        return new(response.Child("response_put").Child("prev_kv") is { Exists: true } previous ? [Record.Decode(previous)] : [], 0, false);
    }
}

/// <summary>The result of a transaction.</summary>
/// <param name="Succeeded">Whether all conditions held.</param>
/// <param name="Revision">The store's revision after the transaction.</param>
/// <param name="Responses">One for each operation of the branch that ran.</param>
public sealed record TransactionResult(bool Succeeded, long Revision, IReadOnlyList<OperationResponse> Responses)
{
    internal static TransactionResult Decode(Message response) =>
        new(response.Flag("succeeded"), response.Revision, response.Children("responses").ConvertAll(OperationResponse.Decode));
}

public sealed partial class StrongroomClient
{
    /// <summary>Atomically runs <paramref name="then"/> if all conditions hold, and else <paramref name="otherwise"/>.</summary>
    public async Task<TransactionResult> TransactionAsync(IEnumerable<Condition> conditions, IEnumerable<Operation> then,
        IEnumerable<Operation>? otherwise = null, RequestId? repeat = null, CancellationToken cancellationToken = default)
    {
        Operation[] success = then.ToArray(), failure = otherwise?.ToArray() ?? [];
        void Write(Fields request) => request.Children("compare", conditions.Select(condition => condition.Write))
            .Children("success", success.Select(operation => operation.Write))
            .Children("failure", failure.Select(operation => operation.Write));

        return success.Concat(failure).All(operation => operation.IsRead)
            ? TransactionResult.Decode(await CallAsync("kv/txn", Write, cancellationToken).ConfigureAwait(false))
            : await WriteAsync("kv/txn", Write, TransactionResult.Decode, repeat, cancellationToken).ConfigureAwait(false);
    }
}
