// SPDX-License-Identifier: Apache-2.0
//
// Holds back a write while an earlier, canceled one may still take effect (decision 0143).
//
// It reads the tokens itself, because a canceled call notices only later, on another thread. Holding writes back also
// bounds the number of cancellations, because a write that was not sent needs none.

namespace Strongroom;

internal sealed class OpenWrites
{
    private readonly Dictionary<TaskCompletionSource, CancellationToken> writes = [];

    /// <summary>Returns a task that completes when the writes that have been canceled so far have finished.</summary>
    public Task WhenCanceledHaveEnded()
    {
        lock (writes)
        {
            return Task.WhenAll(writes.Where(write => write.Value.IsCancellationRequested).Select(write => write.Key.Task));
        }
    }

    /// <summary>Registers a write. Call the result when the write has finished, and its cancellation if it needs one.</summary>
    public Action Begin(CancellationToken token)
    {
        if (!token.CanBeCanceled)
        {
            return () => { };
        }
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (writes)
        {
            writes.Add(ended, token);
        }
        return () =>
        {
            lock (writes)
            {
                writes.Remove(ended);
            }
            ended.SetResult();
        };
    }
}
