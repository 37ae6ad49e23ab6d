// SPDX-License-Identifier: Apache-2.0
//
// Reads one version of a blob, a chunk at a time.

namespace Strongroom;

/// <summary>A seekable, read-only blob, for one reader at a time. It buffers 1 MiB. A read that has failed can be repeated.</summary>
public sealed class BlobStream : Stream
{
    private readonly Func<long, CancellationToken, Task<Message>> readChunk;
    private ReadOnlyMemory<byte> chunk;
    private long chunkOffset, position;
    private bool isDisposed;

    internal BlobStream(Message info, Func<long, CancellationToken, Task<Message>> readChunk)
    {
        this.readChunk = readChunk;
        Length = info.Number("size");
        ModRevision = info.Number("mod_revision");
        Digest = info.Bytes("digest");
        MediaType = info.Text("media_type");
    }

    /// <summary>The revision of the put that published this version.</summary>
    public long ModRevision { get; }

    /// <summary>The SHA-256 of the SHA-256 hashes of each MiB.</summary>
    public Bytes Digest { get; }

    /// <summary>The type that the upload stated, or empty.</summary>
    public string MediaType { get; }

    /// <inheritdoc/>
    public override long Length { get; }

    /// <inheritdoc/>
    public override bool CanRead => !isDisposed;

    /// <inheritdoc/>
    public override bool CanSeek => !isDisposed;

    /// <inheritdoc/>
    public override bool CanWrite => false;

    /// <inheritdoc/>
    public override long Position
    {
        get => position;
        set => position = value >= 0 ? value : throw new ArgumentOutOfRangeException(nameof(value));
    }

    /// <inheritdoc/>
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(isDisposed, this);
        cancellationToken.ThrowIfCancellationRequested();
        if (position >= Length || buffer.IsEmpty)
        {
            return 0;
        }
        if (position < chunkOffset || position >= chunkOffset + chunk.Length)
        {
            Bytes data = (await readChunk(position, cancellationToken).ConfigureAwait(false)).Bytes("data");
            chunk = data.IsEmpty ? throw new ProtocolException("the blob ends before its size") : data.Memory;
            chunkOffset = position;
        }
        int start = (int)(position - chunkOffset), count = Math.Min(buffer.Length, chunk.Length - start);
        chunk.Slice(start, count).CopyTo(buffer);
        position += count;
        return count;
    }

    /// <inheritdoc/>
    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    /// <inheritdoc/>
    public override int Read(byte[] buffer, int offset, int count) =>
        ReadAsync(buffer, offset, count, CancellationToken.None).GetAwaiter().GetResult();

    /// <inheritdoc/>
    public override long Seek(long offset, SeekOrigin origin) => Position = origin switch
    {
        SeekOrigin.Begin => offset,
        SeekOrigin.Current => position + offset,
        SeekOrigin.End => Length + offset,
        _ => throw new ArgumentOutOfRangeException(nameof(origin)),
    };

    /// <inheritdoc/>
    public override void Flush() { }

    /// <inheritdoc/>
    public override void SetLength(long value) => throw new NotSupportedException();

    /// <inheritdoc/>
    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        isDisposed = true;
        base.Dispose(disposing);
    }
}
