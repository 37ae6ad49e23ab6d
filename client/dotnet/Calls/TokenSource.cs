// SPDX-License-Identifier: Apache-2.0
//
// Keeps a client's identity token current. One renewal runs at a time, and only a call without a usable token waits for
// it. A failed renewal keeps the last token, even an expired one: the cluster accepts that during an outage of its issuer.

namespace Strongroom;

internal sealed class TokenSource
{
    private const int TokenBytesMax = 16 << 10;
    private const int PauseMs = 1000, TimeoutMs = 30_000, IntervalMaxMs = 24 * 3_600_000;
    private const int PollMs = 60_000; // for a file, and for a token without an expiry

    private readonly Func<CancellationToken, Task<string>> provider;
    private readonly bool isFile;
    private volatile State current = new("", "");

    /// <summary>Starts the renewals, which continue until the client is closed.</summary>
    public TokenSource(string? file, Func<CancellationToken, Task<string>>? provider, CancellationToken closed)
    {
        isFile = provider is null;
        this.provider = provider ?? (cancellation => File.ReadAllTextAsync(file!, cancellation));
        _ = Task.Run(() => RunAsync(closed));
    }

    public static bool IsRejection(string reason) => reason is "TOKEN_EXPIRED" or "TOKEN_REJECTED" or "INVALID_TOKEN" or "LOG_IN_AGAIN";

    /// <summary>Trims the text. A line break would add a header, and a huge header is rejected without an ErrorInfo.</summary>
    public static string Check(string? text) =>
        text?.Trim() is { Length: > 0 and <= TokenBytesMax } token && !token.AsSpan().ContainsAnyExceptInRange('!', '~')
            ? token
            : throw new InvalidException($"a token must have 1 to {TokenBytesMax} visible ASCII characters");

    /// <summary>Returns the value of the header Authorization.</summary>
    public async ValueTask<string> GetTokenAsync(CancellationToken cancellationToken) =>
        await ReplaceAsync("", cancellationToken).ConfigureAwait(false)
            ? current.Token
            : throw new UnauthenticatedException("cannot get an identity token: " + current.Problem);

    /// <summary>Returns whether there is another token than the old one, after at most one renewal.</summary>
    public async ValueTask<bool> ReplaceAsync(string old, CancellationToken cancellationToken)
    {
        State seen = current;
        if (seen.Token == old)
        {
            seen.Wanted.TrySetResult();
            await seen.Renewed.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        return current.Token != old;
    }

    private async Task RunAsync(CancellationToken closed)
    {
        while (!closed.IsCancellationRequested)
        {
            State previous = current;
            current = await FetchAsync(closed).ConfigureAwait(false);
            previous.Renewed.SetResult();
            var interval = TimeSpan.FromMilliseconds(Math.Clamp(IntervalMs(current.Token), 0, isFile ? PollMs : IntervalMaxMs));
            Task due = Task.WhenAll(Task.Delay(PauseMs, closed), current.Wanted.Task.WaitAsync(interval, closed));
            await due.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<State> FetchAsync(CancellationToken closed)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(closed);
        timeout.CancelAfter(TimeoutMs);
        try
        {
            return new State("Bearer " + Check(await provider(timeout.Token).ConfigureAwait(false)), "");
        }
        catch (InvalidException malformed)
        {
            return new State(current.Token, malformed.Message);
        }
        catch (Exception error) // its message may contain a secret
        {
            return new State(current.Token, $"{(isFile ? "TokenFile" : "TokenProvider")}: {error.GetType().Name}");
        }
    }

    // Two thirds of the remaining lifetime.
    private static double IntervalMs(string token)
    {
        string payload = (token.Split('.').ElementAtOrDefault(1) ?? "").Replace('-', '+').Replace('_', '/');
        try
        {
            Message claims = Message.Parse(Convert.FromBase64String(payload.PadRight((payload.Length + 3) / 4 * 4, '=')));
            return (claims.Child("exp").Element.GetDouble() * 1000 - DateTimeOffset.UtcNow.ToUnixTimeMilliseconds()) * 2 / 3;
        }
        catch (Exception error) when (error is FormatException or InvalidOperationException or ProtocolException)
        {
            return PollMs; // the server will state what is wrong with it
        }
    }

    // What holds from the end of one renewal to the end of the next. The token is empty until the first success.
    private sealed class State(string token, string problem)
    {
        public string Token => token;

        public string Problem => problem;

        public TaskCompletionSource Wanted { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Renewed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
