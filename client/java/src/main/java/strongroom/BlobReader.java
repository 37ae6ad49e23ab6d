// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.Objects;

/**
 * Reads one version of a blob, and buffers one chunk of 1 MiB. Later changes to the key do not affect it, until the history is
 * compacted. It is for one thread at a time.
 *
 * <p>A read blocks, for at most the client's timeout. If it fails, the cause of the IOException is a {@link StrongroomException},
 * and the read may be repeated.
 */
public final class BlobReader extends InputStream {
    private final Caller caller;
    private final Bytes key;
    private final Info info;
    private long position;
    private ByteBuffer chunk = ByteBuffer.allocate(0); // what remains of it starts at the position
    private boolean isClosed;

    /**
     * Describes a blob.
     *
     * @param size in bytes
     * @param modRevision of this version
     * @param digest the SHA-256 of the SHA-256 hashes of its chunks
     * @param mediaType empty if the upload had none
     */
    public record Info(long size, long modRevision, Bytes digest, String mediaType) {}

    BlobReader(Caller caller, Bytes key, Message opened) {
        this.caller = caller;
        this.key = key;
        info = new Info(
                opened.number("size"),
                opened.number("mod_revision"),
                opened.bytes("digest"),
                opened.text("media_type"));
    }

    /** Describes the blob. */
    public Info info() {
        return info;
    }

    /** Makes the next read start at this offset in bytes. */
    public void seek(long offset) {
        if (offset < 0) {
            throw StrongroomException.invalid("the offset is negative");
        }
        long within = chunk.position() + (offset - position);
        chunk = within >= 0 && within <= chunk.limit() ? chunk.position((int) within) : ByteBuffer.allocate(0);
        position = offset;
    }

    @Override
    public long skip(long count) {
        long skipped = Math.max(Math.min(count, info.size - position), 0);
        seek(position + skipped);
        return skipped;
    }

    @Override
    public int available() {
        return chunk.remaining();
    }

    @Override
    public int read() throws IOException {
        byte[] one = new byte[1];
        return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
    }

    @Override
    public int read(byte[] buffer, int offset, int length) throws IOException {
        Objects.checkFromIndexSize(offset, length, buffer.length);
        if (isClosed) {
            throw new IOException("the blob is closed");
        }
        if (length == 0 || position >= info.size) {
            return length == 0 ? 0 : -1;
        }
        if (!chunk.hasRemaining()) {
            load();
        }
        int count = Math.min(length, chunk.remaining());
        chunk.get(buffer, offset, count);
        position += count;
        return count;
    }

    private void load() throws IOException {
        Message request = new Message()
                .set("key", key)
                .set("revision", info.modRevision)
                .set("offset", position)
                .set("limit", BlobWriter.CHUNK_BYTES);
        chunk = ByteBuffer.wrap(
                BlobWriter.await(caller.read("strongroom/blob/read", request, read -> read.bytes("data").data)));
        if (!chunk.hasRemaining()) {
            throw new IOException(Failure.local(StrongroomException.Protocol::new, "the blob ends before its size")
                    .notApplied());
        }
    }

    @Override
    public void close() {
        isClosed = true;
        chunk = ByteBuffer.allocate(0);
    }
}
