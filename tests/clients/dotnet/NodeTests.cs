// SPDX-License-Identifier: Apache-2.0
//
// Tests the calls and options that the conformance suite lacks, and races, on the node of `strongroom dev`.

using System.Collections.Concurrent;
using System.Diagnostics;
using System.IO.Compression;
using System.Text.Json;

internal static class NodeTests
{
    private static readonly StrongroomClient Client = Open();

    public static async Task ResultsWorkWithTheSerializer()
    {
        await Client.PutAsync("json/plan", """{"ward": 7}""");
        Record record = (await Client.GetAsync("json/plan"))!;
        That(record.Json<Dictionary<string, int>>()!["ward"] == 7);
        That(JsonSerializer.Deserialize<Record>(JsonSerializer.Serialize(record)) == record);
        object[] results = [await Client.ChangesAsync("json/"),
            await Client.ListPageAsync("json/", 2, null),
            await All(Client.HistoryAsync("json/plan")),
            await Client.TransactionAsync([], [Operation.Get("json/plan")])];
        That(results.All(result => JsonSerializer.Serialize(result).Contains(Convert.ToBase64String(record.Key.Span))));
        await Throws<InvalidException>(Task.Run(() => record.Json<int>()));
    }

    public static async Task ConcurrentUpdatesLoseNoChange()
    {
        await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => Client.UpdateAsync("updated", record => $"{(record?.Json<int>() ?? 0) + 1}")));
        That((await Client.GetAsync("updated"))!.Value == "8");
    }

    public static async Task EachCallIsAnActivity()
    {
        using Activity parent = new Activity("request").Start();
        ConcurrentQueue<Activity> ended = [];
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "Strongroom",
            Sample = (ref ActivityCreationOptions<ActivityContext> _) => ActivitySamplingResult.AllData,
            ActivityStopped = ended.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);
        await Client.PutAsync("traced", "");
        await Throws<InvalidException>(Client.GetAsync("traced", revision: long.MaxValue));
        That(ended.Where(span => span.Parent == parent).Select(span => (span.DisplayName, span.Status))
            .SequenceEqual([("kv/put", ActivityStatusCode.Unset), ("kv/range", ActivityStatusCode.Error)]));
    }

    public static async Task PagesInBothDirections()
    {
        string[] keys = ["stays/", "stays/???", "stays/a", "stays/b", "stays/ü"];
        await Client.TransactionAsync([], keys.Append("stays0").Select(key => Operation.Put(key, """{"ward": 7}""")));
        That(await Client.CountAsync("stays/") == keys.Length);
        That((await KeysOf(cursor => Client.ListPageAsync("stays/", 2, cursor))).SequenceEqual(keys));
        var backward = new ListOptions { Descending = true, BatchSize = 1 };
        That((await KeysOf(cursor => Client.ListPageAsync("stays/", 2, cursor, backward))).SequenceEqual(keys.Reverse()));
        var found = await KeysOf(cursor => Client.FindPageAsync(new Query("wards") { Start = "7", End = "8" }, 2, cursor));
        That(found.Order(StringComparer.Ordinal).SequenceEqual(keys));
        await Throws<InvalidException>(Client.ListPageAsync("stays/", 2, "a!"));
        await Throws<InvalidException>(Client.FindAsync(new Query("wards")).GetAsyncEnumerator().MoveNextAsync().AsTask());
        await Throws<InvalidException>(Client.DeleteAsync("", prefix: true));
        await Throws<InvalidException>(Task.Run(() => Client.PutAsync("stays/\ud800", "")));
    }

    public static async Task ConditionsHistoryAndTheFeed()
    {
        long first = await Client.PutAsync("plan", "rest");
        var result = await Client.TransactionAsync(
            [Condition.Exists("plan"),
                Condition.Missing("none"),
                Condition.Version("plan", Relation.Greater, -1),
                Condition.Value("plan", Relation.NotEqual, ""),
                Condition.ModRevision("plan", Relation.Less, first + 1)],
            [Operation.Put("plan", "walk", previous: true)]);
        That(result.Succeeded && result.Responses[0].Records[0].Value == "rest");
        var changes = await All(Client.HistoryAsync("plan", new() { OldestFirst = true, BatchSize = 1, Since = DateTimeOffset.MinValue }));
        That(changes.Select(change => change.Record.ModRevision).SequenceEqual([first, result.Revision]));
        That(!changes[0].ToString().Contains("rest"));
        That(await All(Client.HistoryAsync("plan", new() { Until = DateTimeOffset.UnixEpoch })) is []);
        That((await Client.GetAsync("plan", await Client.RevisionAtAsync(changes[1].Time), stale: true))!.Value == "walk");

        await using var feed = Client.FollowChangesAsync("plan", interval: TimeSpan.Zero).GetAsyncEnumerator();
        That(await feed.MoveNextAsync() && feed.Current.Changes is [{ Type: FeedType.Put }]);
        await Client.DeleteAsync("plan");
        That(await feed.MoveNextAsync() && feed.Current.Changes is [{ Type: FeedType.Delete }]);
    }

    public static async Task RetainAndExportASubject()
    {
        const string Subject = "person/1/";
        var until = new DateOnly(2101, 3, 4);
        await Client.PutAsync(Subject + "plan", "rest\nwalk");
        That(await Client.GetRetentionAsync(Subject) == new Retention(null, 0));
        That(await Client.SetRetentionAsync(Subject, until, "a child") == 0);
        ulong pending = await Client.RemoveRetentionAsync(Subject, "a mistake");
        That(pending != 0 && await Client.GetRetentionAsync(Subject) == new Retention(until, pending));
        var lines = await All(Client.ExportSubjectAsync(Subject));
        That(lines.Any(line => line.TryGetProperty("value", out var value) && value.GetString() == "rest\nwalk"));
        That(lines[^1].GetProperty("accesses").GetInt32() > 0);
        That((await All(Client.ExportSubjectAsync(Subject, accesses: false)))[^1].GetProperty("audit").GetString() == "omitted");
    }

    public static async Task MoveAndSeekABlob()
    {
        byte[] data = new byte[(5 << 20) + 10], part = new byte[20];
        new Random(0).NextBytes(data);
        await Client.TransactionAsync([], [Operation.PublishBlob(await Client.UploadBlobAsync("inbox", new MemoryStream(data)))]);
        await Client.TransactionAsync([], [Operation.MoveBlob("inbox", "scan")]);
        That(await Client.GetAsync("inbox") is null && await Client.GetAsync("scan") is { IsBlob: true });
        await using var blob = await Client.OpenBlobAsync("scan");
        await Client.PutBlobAsync("scan", Stream.Null);
        blob.Seek(-part.Length, SeekOrigin.End);
        blob.ReadExactly(part);
        That(part.SequenceEqual(data[^part.Length..]) && blob.ReadByte() == -1);
        await Throws<InvalidException>(Client.PutBlobAsync("short", new MemoryStream(data, 0, 1 << 20), size: data.Length));
        That(await Client.GetAsync("short") is null);
        // The node rejects this before it has received all of it.
        That((await Throws<StrongroomException>(Client.PutAsync("large", data))).Outcome == Outcome.NotApplied);
    }

    public static async Task AUsedStreamDoesNotReplaceABlob()
    {
        var data = new MemoryStream();
        using (var packer = new GZipStream(data, CompressionMode.Compress, leaveOpen: true))
        {
            packer.Write("scan"u8);
        }
        await Throws<InvalidException>(Client.PutBlobAsync("used", data));
        data.Position = 1;
        await Throws<StrongroomException>(Client.UploadBlobAsync("used", data, size: 1));
        await Throws<InvalidException>(Client.PutBlobAsync("used", data));
        await Client.PutBlobAsync("used", data, size: data.Length - 1);
        data.Position = 0;
        var unseekable = new GZipStream(data, CompressionMode.Decompress);
        await Throws<StrongroomException>(Client.PutBlobAsync("used", unseekable, size: 1));
        await Throws<InvalidException>(Client.PutBlobAsync("used", unseekable));
        That((await Client.OpenBlobAsync("used")).Length == data.Length - 1);
    }

    public static async Task ArgumentsAreCopiedAndChecked()
    {
        byte[] buffer = "a"u8.ToArray();
        Operation[] operations = [Operation.Put(buffer, buffer), Operation.Get(buffer)];
        var (condition, delete) = (Condition.Value(buffer, Relation.Equal, buffer), Operation.Delete(buffer));
        buffer[0]++;
        Record record = (await Client.TransactionAsync([], operations)).Responses[1].Records[0];
        That(record.Key == "a" && record.Value == "a");
        That((await Client.TransactionAsync([condition], [delete])).Responses is [{ Total: 1 }]);

        await Throws<InvalidException>(Task.Run(() => Client.PutAsync(record.Key + "/note", "")));
        await Throws<InvalidException>(Task.Run(() => Client.OnBehalfOf("a", correlationId: new string('é', 128))));
        await Throws<InvalidException>(Client.WithCorrelationId("a\nb").PutAsync("note", "rejected"));
        await Client.OnBehalfOf(new string('a', 255), correlationId: "a\nb").WithCorrelationId("replaced").PutAsync("note", "(10 bytes)");
    }

    public static async Task WritesRaceWithCancellationAndDisposal()
    {
        for (int round = 0; round < 12; round++)
        {
            await using StrongroomClient racing = Open();
            await racing.OnBehalfOf("dr-jones").DisposeAsync(); // which must not close the client
            using var cancel = new CancellationTokenSource();
            string[] keys = Enumerable.Range(0, 16).Select(i => $"race/{round}/{i}").ToArray();
            Task<long>[] puts = keys.Select(key => Task.Run(() => racing.PutAsync(key, "", cancellationToken: cancel.Token))).ToArray();
            await (round % 4 == 0 ? Task.CompletedTask : puts[round]);
            await Task.WhenAll(round % 3 == 0 ? Task.CompletedTask : cancel.CancelAsync(), Task.Run(racing.Dispose), racing.DisposeAsync().AsTask());
            await Throws<ClosedException>(racing.GetAsync("race"));
            await Task.WhenAll(keys.Zip(puts, async (key, put) =>
                That(await CountEffects(key, put) == ((await Client.GetAsync(key))?.Version ?? 0))));
        }
    }

    // Returns how often the write has taken effect according to the library.
    private static async Task<int> CountEffects(string key, Task put)
    {
        try
        {
            await put;
            return 1;
        }
        catch (Exception error) when (((error as OutcomeUnknownException)?.RequestId ?? (error as WriteCanceledException)?.RequestId) is { } id)
        {
            return await CountEffects(key, Client.PutAsync(key, "", repeat: id));
        }
        catch (Exception error) when (error is ClosedException or OperationCanceledException)
        {
            return 0;
        }
    }

    private static async Task<List<string>> KeysOf(Func<string?, Task<Page>> read)
    {
        List<string> keys = [];
        string? cursor = null;
        do
        {
            Page page = await read(cursor);
            keys.AddRange(page.Records.Select(record => record.Key.ToText()));
            cursor = page.Cursor;
        } while (cursor is not null);
        return keys;
    }

    // On a busy machine, an abandoned attempt would turn a rejection into an unknown outcome.
    private static StrongroomClient Open()
    {
        var options = StrongroomOptions.FromEnvironment();
        options.Timeout = options.Silence = Limit;
        return new StrongroomClient(options);
    }
}
