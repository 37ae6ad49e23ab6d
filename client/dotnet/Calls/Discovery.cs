// SPDX-License-Identifier: Apache-2.0
//
// Keeps the client's list of nodes current, with two loops that end when the client is disposed of:
//
// 1. One lists the members, so that the client still finds its cluster after all of its endpoints were replaced.
// 2. The other probes each node for its generation. That shows which members are reachable, and reveals a successor at a
//    standby, to which no call goes. A probe names a cluster that does not exist. The node rejects it before it
//    authenticates the client, so a probe needs no login, and creates no audit entry.
//
// The loops are separate, because the first one waits for as long as the old cluster is down.

namespace Strongroom;

/// <param name="read">Runs a call with retries and a login.</param>
internal sealed class Discovery(Routing routing, Credentials credentials, TimeSpan silence, Func<Call, Task<Message>> read)
{
    private const string StatusPath = "strongroom/cluster/member-status";
    private const string NoCluster = "1"; // real IDs are random 64-bit numbers
    private const int DoublingsMax = 4;
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ProbePause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan StartWait = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan RejectedPause = TimeSpan.FromMinutes(1);
    private static readonly byte[] Empty = "{}"u8.ToArray();

    private readonly TaskCompletionSource firstProbes = NewAlert();
    private TaskCompletionSource alert = NewAlert();
    private int starts;

    /// <summary>Completes when each endpoint has been probed once, or StartWait after Start.</summary>
    public Task FirstProbes => firstProbes.Task;

    /// <summary>Only the first call has an effect.</summary>
    public void Start(bool onlyEndpoints, CancellationToken closed)
    {
        if (Interlocked.Exchange(ref starts, 1) != 0)
        {
            return;
        }
        // The loops outlast the call that starts them, so they must not keep its AsyncLocal values, such as its trace.
        ThreadPool.UnsafeQueueUserWorkItem(state =>
        {
            _ = ProbeAllAsync(closed);
            _ = onlyEndpoints ? Task.CompletedTask : ListMembersAsync(closed);
        }, null);
    }

    /// <summary>Requests probes soon, because an attempt has failed.</summary>
    public void Alert() => Volatile.Read(ref alert).TrySetResult();

    private static TaskCompletionSource NewAlert() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private async Task ProbeAllAsync(CancellationToken closed)
    {
        while (!closed.IsCancellationRequested)
        {
            Volatile.Write(ref alert, NewAlert());
            Task probes = Task.WhenAll(routing.Nodes.Select(node => ProbeAsync(node, closed)));
            await probes.WaitAsync(StartWait, closed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            firstProbes.TrySetResult();
            await probes.ConfigureAwait(false);
            await Task.Delay(ProbePause, closed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await alert.Task.WaitAsync(Interval, closed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Records the node's generation. It does not throw if the token is canceled.</summary>
    public async Task ProbeAsync(Node node, CancellationToken closed)
    {
        // A node has few slots for connections that have shown no credential, and logins need those.
        using Node? temporary = credentials.HasCertificate ? null : new Node(node.Endpoint, credentials);
        var attempt = new Attempt(temporary ?? node, StatusPath, Empty, [("Grpc-Metadata-Strongroom-Cluster-Id", NoCluster)]);
        Reply reply = await attempt.RunAsync(silence, closed).ConfigureAwait(false);
        routing.RecordProbe(node, reply.Failure?.Generation ?? "");
    }

    private async Task ListMembersAsync(CancellationToken closed)
    {
        for (int rejections = 0; !closed.IsCancellationRequested;)
        {
            TimeSpan pause = Interval;
            try
            {
                if (routing.RecordMembers(await read(new Call(StatusPath, Empty, Interval) { IsStale = true, IsDiscovery = true }).ConfigureAwait(false)))
                {
                    Alert();
                }
                rejections = 0;
            }
            catch (StrongroomException error) when (error is UnauthenticatedException or DeniedException)
            {
                // Each rejection is an audit entry, and ten wrong passwords lock the user out.
                pause = RejectedPause * (1 << Math.Min(rejections++, DoublingsMax));
            }
            catch (StrongroomException)
            {
                // The application's own calls report that the cluster is unavailable.
            }
            await Task.Delay(pause, closed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
