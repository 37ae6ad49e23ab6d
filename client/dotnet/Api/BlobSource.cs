// SPDX-License-Identifier: Apache-2.0
//
// Prevents the upload of a used stream. It would yield only its rest, which would then replace a complete blob.

using System.Runtime.CompilerServices;

namespace Strongroom;

internal static class BlobSource
{
    // The streams that an upload has taken, and that cannot start over.
    private static readonly ConditionalWeakTable<Stream, object?> Used = new();

    /// <summary>Runs an upload of the stream. After a failure, the stream is at its previous position, or is rejected from then on.</summary>
    public static async Task<T> UseAsync<T>(Stream data, long? size, Func<Task<T>> upload)
    {
        if (data.CanSeek ? Used.TryGetValue(data, out _) : !Used.TryAdd(data, null))
        {
            throw new InvalidException("an earlier upload has used the stream: open it again");
        }
        long start = data.CanSeek ? data.Position : 0;
        if (start > 0 && (size is null || start >= data.Length))
        {
            throw new InvalidException("the stream is not at its start: set its Position to 0, or pass the size of the rest");
        }
        try
        {
            return await upload().ConfigureAwait(false);
        }
        catch when (data.CanSeek)
        {
            Rewind(data, start);
            throw;
        }
    }

    private static void Rewind(Stream data, long position)
    {
        try
        {
            data.Position = position;
        }
        catch (Exception) // it must not replace the upload's exception, which has the outcome
        {
            Used.TryAdd(data, null);
        }
    }
}
