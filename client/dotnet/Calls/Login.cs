// SPDX-License-Identifier: Apache-2.0
//
// Logs in, and again when the token is no longer valid.
//
// All calls share one login, which belongs to none of them, so canceling a call does not fail the others. Ten wrong
// passwords lock a user out on all machines, so after a rejection, calls fail at once for a while.

namespace Strongroom;

/// <param name="authenticate">Returns the token for a password, or "" if authentication is disabled.</param>
internal sealed class Login(string initialPassword, Func<string, Task<string>> authenticate)
{
    private const long PauseRejectedMs = 30000; // doubled with each rejection
    private const int DoublingsMax = 4;

    private readonly object gate = new();
    private string password = initialPassword;
    private Task<Result>? latest;

    public async ValueTask<string> GetTokenAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            Result result = await JoinOrStart().WaitAsync(cancellationToken).ConfigureAwait(false);
            if (result.Token is not null)
            {
                return result.Token;
            }
            if (result.Rejection is not null)
            {
                throw result.Rejection.ToException();
            }
            // The login has timed out, but this call has more time.
        }
    }

    /// <summary>Returns whether another login can resolve the failure of an attempt with this token. If so, discards the token.</summary>
    public bool Refresh(string token, Failure failure, int retries)
    {
        bool isExpired = failure.Reason is "INVALID_TOKEN" or "AUTH_REVISION_OLD" or "LOG_IN_AGAIN";
        // Authentication may have been enabled since the login.
        bool isMissing = token == "" && retries < 3 && failure.Reason is "USER_EMPTY" or "PERMISSION_DENIED";
        lock (gate)
        {
            // A late failure must not discard the token that has already replaced its own.
            if ((isExpired || isMissing) && Completed?.Token == token)
            {
                latest = null;
            }
        }
        return isExpired || isMissing;
    }

    public void SetPassword(string value)
    {
        lock (gate)
        {
            password = value;
            latest = Completed?.Token is null ? null : latest;
        }
    }

    private Result? Completed => latest is { IsCompletedSuccessfully: true } ? latest.Result : null;

    private Task<Result> JoinOrStart()
    {
        lock (gate)
        {
            Result? last = Completed;
            if (latest is null || latest.IsFaulted || (last is { Token: null } && Environment.TickCount64 >= last.PauseUntilMs))
            {
                string attempted = password;
                latest = Task.Run(() => RunAsync(attempted, last?.Rejections ?? 0));
            }
            return latest;
        }
    }

    private async Task<Result> RunAsync(string attempted, int rejections)
    {
        try
        {
            return new Result { Token = await authenticate(attempted).ConfigureAwait(false) };
        }
        catch (UnauthenticatedException error)
        {
            long pauseMs = PauseRejectedMs << Math.Min(rejections, DoublingsMax);
            return new Result { Rejection = error.Failure, Rejections = rejections + 1, PauseUntilMs = Environment.TickCount64 + pauseMs };
        }
        catch (StrongroomException error) when (error is StrongroomTimeoutException or ClosedException)
        {
            return new Result { Rejections = rejections };
        }
        catch (StrongroomException error) when (error.Failure is not null)
        {
            return new Result { Rejection = error.Failure, Rejections = rejections };
        }
    }

    private sealed class Result
    {
        public string? Token { get; init; }

        public Failure? Rejection { get; init; }

        public int Rejections { get; init; }

        public long PauseUntilMs { get; init; }
    }
}
