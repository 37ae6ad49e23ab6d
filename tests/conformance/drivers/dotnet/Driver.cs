// SPDX-License-Identifier: Apache-2.0
//
// Speaks the protocol of tests/conformance/README.md: starts each operation, and prints its result or its error.

using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using Strongroom;

var clients = new ConcurrentDictionary<string, StrongroomClient>();
var takeovers = new ConcurrentDictionary<string, int>();
var running = new ConcurrentDictionary<long, CancellationTokenSource>();
var unresolved = new ConcurrentDictionary<long, RequestId>();
var json = new JsonSerializerOptions { PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower };

using var input = new StreamReader(Console.OpenStandardInput(), bufferSize: 1 << 16);
using var output = Console.OpenStandardOutput();
while (input.ReadLine() is { } line)
{
    JsonNode request = JsonNode.Parse(line)!;
    long id = (long)request["id"]!;
    running[id] = new CancellationTokenSource();
    _ = RespondAsync(id, request);
}

async Task RespondAsync(long id, JsonNode request)
{
    object response;
    try
    {
        response = new { id, Result = await RunAsync(request, running[id].Token) };
    }
    catch (Exception error)
    {
        if (((error as OutcomeUnknownException)?.RequestId ?? (error as WriteCanceledException)?.RequestId) is { } requestId)
        {
            unresolved[id] = requestId;
        }
        response = new { id, Error = Describe(error) };
    }
    running.TryRemove(id, out _);
    byte[] text = JsonSerializer.SerializeToUtf8Bytes(response, json);
    lock (output)
    {
        output.Write(text);
        output.Write("\n"u8);
    }
}

async Task<object> RunAsync(JsonNode request, CancellationToken token)
{
    string name = (string?)request["client"] ?? "";
    switch ((string?)request["op"])
    {
        case "open":
            clients[name] = new StrongroomClient(new StrongroomOptions
            {
                Endpoints = string.Join(',', request["endpoints"]!.AsArray()),
                OnlyEndpoints = request["discover"] is null,
                NoFollow = request["no_follow"] is not null,
                OnTakeover = request["no_follow"] is null ? takeover => takeovers.AddOrUpdate(name, 1, (_, count) => count + 1) : null,
                CaFile = (string?)request["ca"],
                CertificateFile = (string?)request["certificate"],
                PrivateKeyFile = (string?)request["private_key"],
                User = (string?)request["user"],
                Password = (string?)request["password"],
                TokenFile = (string?)request["token_file"],
                TokenProvider = (string?)request["token_provider"] is { } path ? cancel => File.ReadAllTextAsync(path, cancel) : null,
            });
            return new { };
        case "takeovers":
            return new { Count = takeovers.GetValueOrDefault(name) };
        case "close":
            await clients[name].DisposeAsync();
            return new { };
        case "cancel":
            running.GetValueOrDefault((long)request["target"]!)?.Cancel();
            return new { };
        default:
            var client = clients[name].WithTimeout(TimeSpan.FromMilliseconds((double)request["timeout_ms"]!));
            client = (string?)request["on_behalf_of"] is { } user ? client.OnBehalfOf(user, (string?)request["purpose"]) : client;
            foreach (JsonNode? endUser in request["end_users"]?.AsArray() ?? new JsonArray())
            {
                client = (string?)endUser!["name"] is { } claimed ? client.OnBehalfOf(claimed, (string?)request["purpose"])
                    : client.WithEndUserToken((string)endUser["token"]!, (string?)request["purpose"]);
            }
            return await new Calls(client, request, (long?)request["repeat"] is { } earlier ? unresolved[earlier] : null, token).RunAsync();
    }
}

static object Describe(Exception error) => new
{
    Kind = error switch
    {
        OperationCanceledException => "canceled",
        StrongroomTimeoutException => "timeout",
        _ => Calls.Name(error.GetType().Name.Replace("Exception", "")),
    },
    Reason = (error as StrongroomException)?.Reason ?? "",
    Outcome = Calls.Name(error is WriteCanceledException ? Outcome.Unknown : (error as StrongroomException)?.Outcome ?? Outcome.NotApplied),
    Details = (error as StrongroomException)?.Details ?? new Dictionary<string, string>(),
    Message = error.ToString(),
};
