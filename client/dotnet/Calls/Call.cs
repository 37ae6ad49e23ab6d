// SPDX-License-Identifier: Apache-2.0
//
// Holds a request, and what its attempts have shown so far. One task uses it at a time.

namespace Strongroom;

internal sealed class Call(string path, byte[] body, TimeSpan timeout)
{
    /// <summary>Below /v3/.</summary>
    public string Path => path;

    public byte[] Body => body;

    public TimeSpan Timeout => timeout;

    public (string Name, string Value)[] Headers { get; init; } = [];

    /// <summary>Set for a write. It changes only while no attempt can have taken effect.</summary>
    public RequestId? Id { get; set; }

    /// <summary>
    /// A takeover keeps the effect of this write only together with its request ID. It merges other changes from the backups
    /// without their IDs, so a retry at the new cluster would apply those twice (decision 0420).
    /// </summary>
    public bool MayContinueAfterTakeover => path is "kv/put" or "kv/deleterange" or "kv/txn";

    /// <summary>It is sent without the token of a login.</summary>
    public bool PrecedesLogin { get; init; }

    /// <summary>It continues for a moment after the disposal of the client has begun.</summary>
    public bool IsBackground { get; init; }

    /// <summary>It lists the members, and the application does not get its result.</summary>
    public bool IsDiscovery { get; init; }

    /// <summary>A node without a leader may serve it.</summary>
    public bool IsStale { get; init; }

    /// <summary>It is not sent before this has completed.</summary>
    public Task Barrier { get; set; } = Task.CompletedTask;

    /// <summary>An attempt may have taken effect, or still may.</summary>
    public bool IsOutcomeUnknown { get; set; }

    public Failure? LastFailure { get; set; }

    /// <summary>A rejection implies nothing about the earlier attempts, unless the server states that.</summary>
    public void Record(Failure failure)
    {
        LastFailure = failure;
        IsOutcomeUnknown = failure.Outcome == Outcome.Unknown || (IsOutcomeUnknown && !failure.IsSettled);
    }
}
