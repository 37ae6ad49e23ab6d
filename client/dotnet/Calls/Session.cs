// SPDX-License-Identifier: Apache-2.0
//
// Runs the calls of a client and its views. A call
//
// 1. waits for the earlier canceled writes, if it is a write;
// 2. learns the cluster's ID, so that even the retry of the first write cannot reach another cluster;
// 3. makes attempts, each with the current token, until one succeeds or may not be retried, or the call is interrupted.
//
// All attempts of a write have the same request ID and the same bytes. Whatever ends a write while an attempt may have
// taken effect, the caller gets OutcomeUnknownException or WriteCanceledException.

namespace Strongroom;

internal sealed class Session : IAsyncDisposable
{
    private const int BackoffInitialMs = 10, BackoffMaxMs = 500, DoublingsMax = 6;
    private static readonly TimeSpan LoginTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan DisposalTimeout = TimeSpan.FromSeconds(5);

    private readonly Credentials credentials;
    private readonly TokenSource? tokens;
    private readonly Binding binding;
    private readonly Routing routing;
    private readonly Discovery discovery;
    private readonly bool onlyEndpoints;
    private readonly OpenWrites writes = new();
    private readonly TimeSpan silence;
    private readonly Lazy<Task> disposal;

    // These have no timers, and are never disposed of, so a call that races with the disposal can still read them.
    private readonly CancellationTokenSource endCalls = new(), endBackground = new();

    public Session(StrongroomOptions options)
    {
        Uri[] endpoints = Routing.ParseEndpoints(options.Endpoints);
        silence = options.Silence;
        if (silence <= TimeSpan.Zero || silence > TimeSpan.FromHours(1))
        {
            throw new InvalidException("Silence must be positive, and at most an hour");
        }
        if (options.User is { Length: > 0 } user)
        {
            Login = new Login(options.Password ?? "", password => AuthenticateAsync(user, password));
        }
        else if (!string.IsNullOrEmpty(options.Password))
        {
            throw new InvalidException("Password is set without a User");
        }
        bool hasFile = !string.IsNullOrEmpty(options.TokenFile), hasProvider = options.TokenProvider is not null;
        if ((hasFile && hasProvider) || ((hasFile || hasProvider) && Login is not null))
        {
            throw new InvalidException("TokenFile, TokenProvider, and User are mutually exclusive");
        }
        if (options is { NoFollow: true, OnTakeover: not null })
        {
            throw new InvalidException("NoFollow and OnTakeover are mutually exclusive");
        }
        credentials = new Credentials(options);
        binding = new Binding(options.NoFollow, options.OnTakeover);
        routing = new Routing(endpoints, credentials, binding);
        discovery = new Discovery(routing, credentials, silence, call => RunAsync(call, CancellationToken.None));
        onlyEndpoints = options.OnlyEndpoints;
        Identity = RequestId.HashIdentity($"{credentials.Identity}\n{options.User}");
        disposal = new Lazy<Task>(CloseAsync);
        tokens = hasFile || hasProvider ? new TokenSource(options.TokenFile, options.TokenProvider, endBackground.Token) : null;
    }

    public Login? Login { get; }

    /// <summary>A hash of the certificate's names and the user, within which the cluster recognizes a request ID.</summary>
    public string Identity { get; }

    /// <summary>Runs a call that is harmless to apply twice. WriteAsync adds what the others need.</summary>
    public async Task<Message> RunAsync(Call call, CancellationToken token)
    {
        CancellationToken closed = (call.IsBackground ? endBackground : endCalls).Token;
        using var interrupt = CancellationTokenSource.CreateLinkedTokenSource(token, closed);
        interrupt.CancelAfter(TimeoutOf(call));
        try
        {
            await call.Barrier.WaitAsync(interrupt.Token).ConfigureAwait(false);
            if (binding.ClusterId is null && !call.PrecedesLogin)
            {
                await BindAsync(call, interrupt.Token).ConfigureAwait(false);
            }
            if (call.Id is not null) // the first cluster to respond may have a successor at another endpoint
            {
                await discovery.FirstProbes.WaitAsync(interrupt.Token).ConfigureAwait(false);
            }
            return await RetryAsync(call, interrupt.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            token.ThrowIfCancellationRequested();
            throw closed.IsCancellationRequested ? new ClosedException("the client is closed") : TimeoutError(call);
        }
    }

    public async Task<Message> WriteAsync(Call call, CancellationToken token)
    {
        call.Barrier = writes.WhenCanceledHaveEnded();
        Action? end = writes.Begin(token);
        try
        {
            return await RunAsync(call, token).ConfigureAwait(false);
        }
        catch (Exception error) when (call.IsOutcomeUnknown)
        {
            if (!token.IsCancellationRequested)
            {
                throw new OutcomeUnknownException(call.Id!, error);
            }
            _ = CancelAsync(call, end);
            end = null;
            throw new WriteCanceledException(call.Id!, token);
        }
        finally
        {
            end?.Invoke();
        }
    }

    public ValueTask DisposeAsync() => new(disposal.Value);

    private async Task CloseAsync()
    {
        await endCalls.CancelAsync().ConfigureAwait(false);
        // Without its cancellation, a write could overwrite one that the next client makes.
        await writes.WhenCanceledHaveEnded().WaitAsync(DisposalTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await endBackground.CancelAsync().ConfigureAwait(false);
        routing.Dispose();
        credentials.Dispose();
    }

    private async Task<Message> RetryAsync(Call call, CancellationToken token)
    {
        Login? login = call.PrecedesLogin ? null : Login;
        int tokenRejections = 0;
        List<Node> silent = [];
        for (int retries = 0; ; retries++)
        {
            string authorization = tokens is not null ? await tokens.GetTokenAsync(token).ConfigureAwait(false)
                : login is null ? "" : await login.GetTokenAsync(token).ConfigureAwait(false);
            token.ThrowIfCancellationRequested();
            if (call.Id is { } id && (!id.CanRepeat || id.Identity != Identity))
            {
                throw new InvalidException("the request ID has expired, or belongs to another certificate or user");
            }
            if (binding.IsSuperseded)
            {
                throw new ReplacedException("the cluster was replaced by a takeover, and NoFollow is set");
            }
            string? clusterId = binding.ClusterId; // read once, so that the attempt names the cluster that was checked
            KeepWithOneCluster(call, clusterId);
            Node node = routing.Choose();
            Reply reply = await AttemptAsync(call, node, clusterId, authorization, silent.Count(node.Equals), token).ConfigureAwait(false);
            if (reply.Failure is { Reason: "NO_SPACE", IsSettled: false } full && retries < 2)
            {
                reply = reply with { Failure = full with { Retry = Retry.OtherNode } }; // perhaps only this node is full
            }
            // An interrupted attempt counts against the node too, or calls with short deadlines would never leave a frozen one.
            bool isReplaced = routing.Record(node, reply.Failure);
            if (reply.Failure is not { } failure)
            {
                return reply.Message;
            }
            call.Record(failure);
            if (tokens is not null && TokenSource.IsRejection(failure.Reason))
            {
                if (tokenRejections++ > 0 || !await tokens.ReplaceAsync(authorization, token).ConfigureAwait(false))
                {
                    throw failure.ToException();
                }
                continue;
            }
            bool needsLogin = login is not null && login.Refresh(authorization, failure, retries);
            if (isReplaced || (failure.Retry == Retry.Never && !needsLogin && failure.Reason != "OTHER_CLUSTER"))
            {
                throw failure.ToException();
            }
            if (reply.WasSilent && silent.Count(node.Equals) < DoublingsMax)
            {
                silent.Add(node);
            }
            await Task.Delay(BackoffMs(retries), token).ConfigureAwait(false);
        }
    }

    // The request ID names the cluster, so that this also holds for a repeat in another process. A write is never unbound.
    private void KeepWithOneCluster(Call call, string? clusterId)
    {
        if (call.Id is null || call.MayContinueAfterTakeover || call.Id.IsForCluster(clusterId!))
        {
            return;
        }
        if (call.IsOutcomeUnknown)
        {
            throw new ReplacedException("the write was sent to another cluster, and this one may have its effect without its request ID; "
                + "check the state before you make the call again");
        }
        call.Id = new RequestId(Identity, clusterId);
    }

    private async Task<Reply> AttemptAsync(Call call, Node node, string? clusterId, string authorization, int doublings, CancellationToken token)
    {
        var attempt = new Attempt(node, call.Path, call.Body, HeadersOf(call, authorization, clusterId));
        Reply reply = await attempt.RunAsync(SilenceOf(call, doublings), token).ConfigureAwait(false);
        if (reply.Failure is null && clusterId is not null && !binding.Accept(clusterId, !call.IsDiscovery && !call.PrecedesLogin))
        {
            // The new cluster may lack the effect of this attempt.
            return new Reply(default, new Failure(node.Endpoint, "the cluster has a successor", Outcome.Unknown, Retry.OtherNode));
        }
        if (reply.Failure is { Retry: not Retry.Never } or { Reason: "OTHER_CLUSTER" })
        {
            discovery.Alert();
        }
        return reply;
    }

    // A short timeout must leave time for another node. The doubling lets a call complete that is only slow.
    private TimeSpan SilenceOf(Call call, int doublings) =>
        (call.Timeout > TimeSpan.Zero && call.Timeout / 2 < silence ? call.Timeout / 2 : silence) * (1 << doublings);

    private static int BackoffMs(int retries)
    {
        int limitMs = Math.Min(BackoffInitialMs << Math.Min(retries, DoublingsMax), BackoffMaxMs);
        return Random.Shared.Next(limitMs / 2, limitMs);
    }

    // No attempt of a write may outlast its request ID. RetryAsync rejects one that has expired already.
    private static TimeSpan TimeoutOf(Call call) =>
        call.Id?.TimeLeft is { Ticks: > 0 } left && (call.Timeout == Timeout.InfiniteTimeSpan || left < call.Timeout) ? left : call.Timeout;

    private static StrongroomTimeoutException TimeoutError(Call call)
    {
        string detail = call.LastFailure is { } last ? $"; the last attempt: {last.Endpoint}: {last.Text}"
            : call.Barrier.IsCompleted ? " while connecting or logging in"
            : " while waiting for the cancellation of an earlier write";
        return new StrongroomTimeoutException("deadline exceeded" + detail) { Failure = call.LastFailure };
    }

    private List<(string, string)> HeadersOf(Call call, string authorization, string? clusterId)
    {
        List<(string, string)> headers = [("Grpc-Metadata-Strongroom-Strict", "true"), .. call.Headers];
        void Add(string name, string? value)
        {
            if (!string.IsNullOrEmpty(value))
            {
                headers.Add((name, value));
            }
        }
        Add("Authorization", authorization);
        Add("Grpc-Metadata-Strongroom-Cluster-Id", clusterId);
        Add("Grpc-Metadata-Strongroom-Request-Id", call.Id?.ToString());
        Add("Grpc-Metadata-Hasleader", call.IsStale ? null : "true"); // a node that is cut off then fails the call at once
        return headers;
    }

    // The member list needs no permission. It is still sent with the token, because there may be no certificate.
    private async Task BindAsync(Call call, CancellationToken token)
    {
        var list = new Call("cluster/member/list", "{}"u8.ToArray(), call.Timeout) { IsStale = call.IsStale, IsDiscovery = true };
        try
        {
            binding.Bind((await RetryAsync(list, token).ConfigureAwait(false)).ClusterId);
            discovery.Start(onlyEndpoints, endCalls.Token);
            // Without its own generation, the client could not recognize a takeover that directly follows this call.
            await discovery.ProbeAsync(routing.Choose(), token).ConfigureAwait(false);
        }
        finally
        {
            call.LastFailure = list.LastFailure;
        }
    }

    private async Task<string> AuthenticateAsync(string user, string password)
    {
        byte[] body = Fields.Encode(request => request.Text("name", user).Text("password", password));
        try
        {
            var call = new Call("auth/authenticate", body, LoginTimeout) { PrecedesLogin = true, IsBackground = true };
            return (await RunAsync(call, CancellationToken.None).ConfigureAwait(false)).Text("token");
        }
        catch (RejectedException error) when (error.Reason == "AUTH_NOT_ENABLED")
        {
            return "";
        }
    }

    // Has the cluster store an error under the request ID, so that an attempt that arrives later has no effect. It retries
    // until the cluster responds, the ID expires, or the client is closed.
    private async Task CancelAsync(Call write, Action end)
    {
        var call = new Call(write.Path, write.Body, Timeout.InfiniteTimeSpan)
        {
            Id = write.Id,
            IsOutcomeUnknown = true,
            Headers = [.. write.Headers, ("Grpc-Metadata-Strongroom-Request-Cancel", "true")],
            IsBackground = true,
        };
        while (call.Id is { CanRepeat: true })
        {
            Task cancellation = RunAsync(call, CancellationToken.None);
            await cancellation.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            // It outlasts a rejected login, or writes with a corrected password could overtake the canceled one. This loop
            // does not shorten the pause between logins.
            if (cancellation.Exception?.InnerException is not UnauthenticatedException rejection
                || (tokens is null && rejection.Reason != "AUTHENTICATION_FAILED"))
            {
                break;
            }
            await Task.Delay(BackoffMaxMs).ConfigureAwait(false);
        }
        end();
    }
}
