// SPDX-License-Identifier: Apache-2.0
//
// Sends one request to one node, and abandons it if the node is silent.
//
// 1. The body is sent at most once. SocketsHttpHandler repeats some requests by itself, and a rejection of its second
//    try would hide that the first may have taken effect.
// 2. An attempt whose body was never handed to a connection had no effect. Any other failure of the connection leaves
//    the outcome unknown.
// 3. Silence is measured from the last progress. The kernel and proxies buffer megabytes, though, so a slow upload
//    also looks silent. During a large transfer, a node therefore counts as frozen only if it also fails a probe.

using System.Buffers;
using System.Diagnostics;
using System.Net;

namespace Strongroom;

/// <summary>The result of an attempt. The message exists if there is no failure.</summary>
internal readonly record struct Reply(Message Message, Failure? Failure, bool WasSilent = false);

internal sealed class Attempt(Node node, string path, byte[] body, IEnumerable<(string Name, string Value)> headers)
{
    private const int LargeBytes = 64 << 10;
    private const int ResponseBytesMax = 1 << 30; // a node sends at most 256 MiB before the conversion to JSON

    private readonly SingleUseContent content = new(body);
    private long progressTimestamp = Stopwatch.GetTimestamp();
    private HttpMessageInvoker? pool;
    private bool isLarge;

    private TimeSpan Idle => Stopwatch.GetElapsedTime(Volatile.Read(ref progressTimestamp));

    /// <summary>Reports a cancellation as a failure too, because the caller needs its outcome.</summary>
    public async Task<Reply> RunAsync(TimeSpan silence, CancellationToken token)
    {
        using var abandon = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task<Reply> exchange = ExchangeAsync(abandon.Token);
        while (!exchange.IsCompleted)
        {
            TimeSpan left = silence - Idle;
            if (left <= TimeSpan.Zero && !await IsOnlySlowAsync(exchange, silence).ConfigureAwait(false))
            {
                abandon.Cancel();
                break;
            }
            // A timer rounds down to milliseconds, and this loop would spin during the last one.
            Task wait = exchange.WaitAsync(left > TimeSpan.Zero ? left + TimeSpan.FromMilliseconds(1) : silence);
            await wait.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        Reply reply = await exchange.ConfigureAwait(false);
        bool wasSilent = reply.Failure is not null && Idle >= silence;
        // A connection that is still being opened stays, or a slow handshake would start over with each attempt.
        if (wasSilent && reply.Failure?.Outcome == Outcome.Unknown)
        {
            node.Retire(pool);
        }
        return reply with { WasSilent = wasSilent };
    }

    private async Task<bool> IsOnlySlowAsync(Task exchange, TimeSpan silence)
    {
        if (!node.HasLargeTransfers)
        {
            return false;
        }
        Task<bool> probe = node.RespondsAsync(silence);
        await Task.WhenAny(exchange, probe).ConfigureAwait(false);
        return Idle < silence || probe is { IsCompletedSuccessfully: true, Result: true };
    }

    private async Task<Reply> ExchangeAsync(CancellationToken token)
    {
        try
        {
            using HttpRequestMessage request = NewRequest();
            RecordProgress(body.Length);
            pool = node.GetPool();
            using HttpResponseMessage response = await pool.SendAsync(request, token).ConfigureAwait(false);
            Message message = await ReadAsync(response, token).ConfigureAwait(false);
            return response.StatusCode == HttpStatusCode.OK && message.ClusterId != ""
                ? new Reply(message, null)
                : new Reply(default, Failure.FromResponse(node.Endpoint, (int)response.StatusCode, message));
        }
        catch (Exception error) // any that escaped would make a write that was sent look as if it had no effect
        {
            var outcome = content.TryClaim() ? Outcome.NotApplied : Outcome.Unknown;
            return new Reply(default, new Failure(node.Endpoint, Describe(error), outcome, Retry.OtherNode));
        }
        finally
        {
            node.CountLargeTransfers(isLarge ? -1 : 0);
        }
    }

    private static string Describe(Exception error) => error switch
    {
        OperationCanceledException => "not responding",
        HttpRequestException { HttpRequestError: HttpRequestError.InvalidResponse } => "invalid HTTP", // it quotes the data
        _ => error.GetBaseException().Message,
    };

    private HttpRequestMessage NewRequest()
    {
        HttpRequestMessage request = node.NewRequest(HttpMethod.Post, "/v3/" + path);
        request.Content = content;
        content.Headers.TryAddWithoutValidation("Content-Type", "application/json");
        foreach (var (name, value) in headers)
        {
            request.Headers.TryAddWithoutValidation(name, value);
        }
        return request;
    }

    private async Task<Message> ReadAsync(HttpResponseMessage response, CancellationToken token)
    {
        Stream stream = await response.Content.ReadAsStreamAsync(token).ConfigureAwait(false);
        // One more byte lets the read that finds the end do so without growing the buffer.
        var buffer = new ArrayBufferWriter<byte>((int)Math.Min(response.Content.Headers.ContentLength ?? LargeBytes, LargeBytes) + 1);
        while (buffer.WrittenCount < ResponseBytesMax)
        {
            RecordProgress(buffer.WrittenCount);
            int count = await stream.ReadAsync(buffer.GetMemory(), token).ConfigureAwait(false);
            if (count == 0)
            {
                return Message.Parse(buffer.WrittenSpan);
            }
            buffer.Advance(count);
        }
        throw new ProtocolException("the response is larger than 1 GiB");
    }

    private void RecordProgress(int sizeBytes)
    {
        Volatile.Write(ref progressTimestamp, Stopwatch.GetTimestamp());
        if (sizeBytes >= LargeBytes && !isLarge)
        {
            isLarge = true;
            node.CountLargeTransfers(1);
        }
    }

    private sealed class SingleUseContent : ByteArrayContent
    {
        private readonly byte[] data;
        private int claims;

        public SingleUseContent(byte[] data) : base(data) => this.data = data;

        /// <summary>Returns true once. So after the attempt has claimed the body, no connection can send it.</summary>
        public bool TryClaim() => Interlocked.Increment(ref claims) == 1;

        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            SerializeToStreamAsync(stream, context, CancellationToken.None);

        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context, CancellationToken token) =>
            TryClaim() ? stream.WriteAsync(data, token).AsTask() : Task.FromException(new IOException("the connection was lost"));
    }
}
