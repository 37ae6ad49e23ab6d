// SPDX-License-Identifier: Apache-2.0
//
// Uploads and opens blobs (docs/blobs.md). Each chunk is a call of its own, so a transfer continues on another node
// without reading its source again.

namespace Strongroom;

/// <summary>A complete upload. Publish it within ten minutes.</summary>
public sealed class BlobUpload
{
    internal BlobUpload(Bytes key, Bytes token, long size) => (Key, Token, Size) = (key, token, size);

    /// <summary>The key at which it can be published.</summary>
    public Bytes Key { get; }

    /// <summary>The size in bytes.</summary>
    public long Size { get; }

    // A secret: it has half of the blob's encryption key.
    internal Bytes Token { get; }
}

public sealed partial class StrongroomClient
{
    private const int ChunkBytes = 1 << 20;
    private const int ChunksInFlight = 4;
    private static readonly TimeSpan AbortTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Calls <see cref="UploadBlobAsync"/> and <see cref="PublishBlobAsync"/>, and returns the revision. Call those yourself
    /// to be able to repeat the write.
    /// </summary>
    public Task<long> PutBlobAsync(Bytes key, Stream data, string mediaType = "", long? size = null,
        CancellationToken cancellationToken = default) =>
        BlobSource.UseAsync(data, size, () => UploadAndPublishAsync(key, data, mediaType, size, cancellationToken));

    /// <summary>Uploads up to 32 GiB with constant memory, without changing the key yet. Any exception aborts the upload.</summary>
    /// <param name="data">
    /// It is read from its position to its end, and stays open. A seekable stream must be at its start unless you pass a size, and
    /// returns to its position after a failure. Any other stream serves only one upload, even if that fails.
    /// </param>
    /// <param name="mediaType">Such as "application/pdf".</param>
    /// <param name="size">
    /// In bytes; by default, the length of a seekable stream. With a size, a blob that cannot fit fails at once, and more
    /// or less data throws <see cref="InvalidException"/>.
    /// </param>
    public Task<BlobUpload> UploadBlobAsync(Bytes key, Stream data, string mediaType = "", long? size = null,
        CancellationToken cancellationToken = default) =>
        BlobSource.UseAsync(data, size, () => UploadAsync(key, data, mediaType, size, cancellationToken));

    /// <summary>Puts an upload at its key, and returns the revision. In a transaction, use <see cref="Operation.PublishBlob"/>.</summary>
    public Task<long> PublishBlobAsync(BlobUpload upload, RequestId? repeat = null, CancellationToken cancellationToken = default) =>
        WriteAsync("kv/put", Operation.PublishBlob(upload).WriteRequest, response => response.Revision, repeat, cancellationToken);

    /// <summary>Opens a blob for reading. Later changes to the key do not affect it, until the history is compacted.</summary>
    /// <exception cref="NotFoundException">The key does not exist.</exception>
    public async Task<BlobStream> OpenBlobAsync(Bytes key, long revision = 0, CancellationToken cancellationToken = default)
    {
        key = key.ToArray(); // the stream outlives this call
        Task<Message> ReadAsync(long at, long offset, int limit, CancellationToken token) => CallAsync("strongroom/blob/read",
            request => request.Bytes("key", key).Number("revision", at).Number("offset", offset).Number("limit", limit), token);

        Message info = await ReadAsync(revision, offset: 0, limit: 0, cancellationToken).ConfigureAwait(false);
        return new BlobStream(info, (offset, token) => ReadAsync(info.Number("mod_revision"), offset, ChunkBytes, token));
    }

    private async Task<long> UploadAndPublishAsync(Bytes key, Stream data, string mediaType, long? size, CancellationToken cancellationToken)
    {
        BlobUpload upload = await UploadAsync(key, data, mediaType, size, cancellationToken).ConfigureAwait(false);
        try
        {
            return await PublishBlobAsync(upload, cancellationToken: cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error) when (error is not (OutcomeUnknownException or WriteCanceledException or ResponseLostException))
        {
            await AbortUploadAsync(key, upload.Token).ConfigureAwait(false);
            throw;
        }
    }

    private async Task<BlobUpload> UploadAsync(Bytes key, Stream data, string mediaType, long? size, CancellationToken cancellationToken)
    {
        size ??= data.CanSeek ? Math.Max(data.Length - data.Position, 0) : null;
        Message created = await CallAsync("strongroom/blob/create",
            request => request.Bytes("key", key).Number("size", size ?? 0).Text("media_type", mediaType), cancellationToken).ConfigureAwait(false);
        Bytes upload = created.Bytes("upload");
        try
        {
            long written = await WriteChunksAsync(key, upload, data, cancellationToken).ConfigureAwait(false);
            return written == (size ?? written)
                ? new BlobUpload(key.ToArray(), upload, written)
                : throw new InvalidException($"the blob has {written} bytes instead of {size}");
        }
        catch
        {
            await AbortUploadAsync(key, upload).ConfigureAwait(false);
            throw;
        }
    }

    // Returns the size once all chunks are acknowledged. Even after a failure, no chunk is still being retried.
    private async Task<long> WriteChunksAsync(Bytes key, Bytes upload, Stream data, CancellationToken token)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(token);
        var running = new Queue<Task>();
        byte[] buffer = new byte[ChunkBytes]; // CallAsync has encoded it when it returns
        long offset = 0;
        try
        {
            for (bool isLast = false; !isLast;)
            {
                int count = await data.ReadAtLeastAsync(buffer, ChunkBytes, throwOnEndOfStream: false, token).ConfigureAwait(false);
                if (count > 0)
                {
                    running.Enqueue(CallAsync("strongroom/blob/write", request => request.Bytes("key", key).Bytes("upload", upload)
                        .Number("offset", offset).Bytes("data", new ReadOnlyMemory<byte>(buffer, 0, count)), stop.Token));
                }
                offset += count;
                isLast = count < ChunkBytes;
                while (running.TryPeek(out Task? oldest) && (isLast || oldest.IsCompleted || running.Count == ChunksInFlight))
                {
                    await running.Dequeue().ConfigureAwait(false);
                }
            }
            return offset;
        }
        catch
        {
            stop.Cancel();
            await Task.WhenAll(running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            token.ThrowIfCancellationRequested(); // with the caller's token instead of the linked one
            throw;
        }
    }

    // If this fails, the upload expires.
    private async Task AbortUploadAsync(Bytes key, Bytes upload)
    {
        Task abort = WithTimeout(AbortTimeout).CallAsync("strongroom/blob/abort",
            request => request.Bytes("key", key).Bytes("upload", upload), CancellationToken.None);
        await abort.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
