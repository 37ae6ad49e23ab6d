// SPDX-License-Identifier: Apache-2.0
//
// Translates one call of the protocol to the library. The serializer writes Memory in base64, and names in snake case.

using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Nodes;
using Strongroom;

internal sealed class Calls(StrongroomClient client, JsonNode request, RequestId? repeat, CancellationToken token)
{
    public static string Name(object value) => JsonNamingPolicy.SnakeCaseLower.ConvertName(value.ToString()!);

    public async Task<object> RunAsync() => Text("op") switch
    {
        "get" => new { Record = Show(await client.GetAsync(Text("key"), (long?)request["revision"] ?? 0, cancellationToken: token)) },
        "put" => new { Revision = await client.PutAsync(Text("key"), ValueOf(request), repeat, token) },
        "delete" => new { Deleted = await client.DeleteAsync(Text("key"), (bool?)request["prefix"] ?? false, repeat, token) },
        "txn" => Show(await client.TransactionAsync(Each("if", ConditionOf), Each("then", OperationOf), Each("else", OperationOf), repeat, token)),
        "list" => new { Records = await AllAsync(client.ListAsync(Text("prefix")), Show) },
        "find" => new { Records = await AllAsync(client.FindAsync(new Query(Text("index"), Each("values", value => (string)value!))), Show) },
        "history" => new { Changes = await AllAsync(client.HistoryAsync(Text("key")), Show) },
        "changes" => Show(await client.ChangesAsync(Text("keys"), Convert.FromBase64String(Text("position")), cancellationToken: token)),
        "put_blob" => await PutBlobAsync(),
        "get_blob" => await GetBlobAsync(),
        "erase" => Show(await client.EraseAsync(Text("subject"), Text("reason"), repeat, token)),
        "cancel_erasure" => await EmptyAsync(client.CancelErasureAsync(Text("subject"), Text("reason"), repeat, token)),
        "erasure" => Show(await client.GetErasureAsync(Text("subject"), token)),
        "hold" => await EmptyAsync(client.HoldAsync(Text("subject"), Text("case"), Text("reason"), repeat, token)),
        "release_hold" => new { Pending = await client.ReleaseHoldAsync(Text("subject"), Text("case"), Text("reason"), repeat, token) != 0 },
        "load" => await LoadAsync(),
        var other => throw new NotSupportedException(other),
    };

    private string Text(string name) => (string?)request[name] ?? "";

    private T[] Each<T>(string name, Func<JsonNode, T> convert) => request[name]!.AsArray().Select(item => convert(item!)).ToArray();

    private static Bytes KeyOf(JsonNode node) => (string)node["key"]!;

    private static Bytes ValueOf(JsonNode node) => Convert.FromBase64String((string?)node["value"] ?? "");

    private static Condition ConditionOf(JsonNode node) => (long?)node["mod_revision"] is { } revision
        ? Condition.ModRevision(KeyOf(node), Relation.Equal, revision)
        : Condition.Value(KeyOf(node), Relation.Equal, ValueOf(node));

    private static Operation OperationOf(JsonNode node) => (string?)node["op"] switch
    {
        "get" => Operation.Get(KeyOf(node)),
        "put" => Operation.Put(KeyOf(node), ValueOf(node)),
        "delete" => Operation.Delete(KeyOf(node)),
        var other => throw new NotSupportedException(other),
    };

    private static object? Show(Record? record) => record is null
        ? null
        : new { Key = record.Key.ToText(), Value = record.Value.Memory, record.CreateRevision, record.ModRevision, record.Version };

    private static object Show(TransactionResult result) =>
        new { result.Succeeded, result.Revision, Records = result.Responses.SelectMany(response => response.Records).Select(Show).ToList() };

    private static object Show(Change change) =>
        new { change.Record.ModRevision, Value = change.Record.Value.Memory, change.Deleted, change.Author, change.OnBehalfOf, change.Purpose, change.EndUserVerified };

    private static object Show(FeedPage page) => new { Changes = page.Changes.Select(Show).ToList(), Position = page.Position.Memory, page.More };

    private static object Show(FeedChange change) => new
    {
        Type = Name(change.Type),
        change.Revision,
        Key = change.Key.ToText(),
        Subject = change.Subject.ToText(),
        Value = change.Version?.Record.Value.Memory ?? default,
    };

    private static object Show(Erasure erasure) => new { State = Name(erasure.State), erasure.Held };

    private static async Task<object> EmptyAsync(Task call)
    {
        await call;
        return new { };
    }

    private async Task<List<object?>> AllAsync<T>(IAsyncEnumerable<T> items, Func<T, object?> show)
    {
        List<object?> shown = [];
        await foreach (T item in items.WithCancellation(token))
        {
            shown.Add(show(item));
        }
        return shown;
    }

    private async Task<object> PutBlobAsync()
    {
        await using var file = File.OpenRead(Text("path"));
        return new { Revision = await client.PutBlobAsync(Text("key"), file, Text("media_type"), cancellationToken: token) };
    }

    private async Task<object> GetBlobAsync()
    {
        await using var blob = await client.OpenBlobAsync(Text("key"), cancellationToken: token);
        await using var file = File.Create(Text("path"));
        await blob.CopyToAsync(file, token);
        return new { Size = blob.Length, blob.MediaType };
    }

    private async Task<object> LoadAsync()
    {
        string[] keys = Each("keys", key => (string)key!);
        var (isPut, value, seconds) = (Text("call") == "put", ValueOf(request), (double)request["seconds"]!);
        var clock = Stopwatch.StartNew();
        long[] counts = await Task.WhenAll(Enumerable.Range(0, (int)request["in_flight"]!).Select(async _ =>
        {
            long calls = 0;
            for (; clock.Elapsed.TotalSeconds < seconds; calls++)
            {
                string key = keys[Random.Shared.Next(keys.Length)];
                if (isPut)
                {
                    await client.PutAsync(key, value, cancellationToken: token);
                }
                else if (await client.GetAsync(key, cancellationToken: token) is null)
                {
                    throw new KeyNotFoundException(key);
                }
            }
            return calls;
        }));
        return new { Calls = counts.Sum(), Seconds = clock.Elapsed.TotalSeconds };
    }
}
