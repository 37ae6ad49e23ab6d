// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Objects;
import java.util.concurrent.CancellationException;

/**
 * Uploads a blob that the application generates, with constant memory. Write to {@link #stream}, close that, and call
 * {@link #commit}, which alone changes the key. <b>Closing the writer before that aborts the upload</b>, so that an exception in a
 * try-with-resources block never publishes a part of a blob. It is for one thread at a time.
 *
 * <p>A write blocks while two chunks of 1 MiB are in flight, each of which has the client's timeout. If one fails, the upload is
 * aborted, and the cause of the IOException is a {@link StrongroomException}.
 */
public final class BlobWriter implements AutoCloseable {
    static final int CHUNK_BYTES = 1 << 20;
    private static final int CHUNKS_IN_FLIGHT = 2;

    private final Caller caller;
    private final Bytes key;
    private final Bytes upload; // a secret
    private final long declaredSize;
    private final Deque<CallFuture<?>> inFlight = new ArrayDeque<>();
    private final ByteArrayOutputStream chunk = new ByteArrayOutputStream();
    private final Content content = new Content();
    private long sent;
    private boolean isOpen = true;
    private Txn.Operation publication;

    BlobWriter(Caller caller, Bytes key, Bytes upload, long declaredSize) {
        this.caller = caller;
        this.key = key;
        this.upload = upload;
        this.declaredSize = declaredSize;
    }

    /** Returns the stream for the content. Close it, through its outermost wrapper if it has any, before the commit. */
    public OutputStream stream() {
        return content;
    }

    /** Only its close shows that no wrapper, such as a PrintWriter or a GZIPOutputStream, still holds a part of the content. */
    private final class Content extends OutputStream {
        private boolean isClosed;

        @Override
        public void write(int value) throws IOException {
            write(new byte[] {(byte) value}, 0, 1);
        }

        @Override
        public void write(byte[] data, int offset, int length) throws IOException {
            if (isClosed) {
                BlobWriter.this.close(); // the content is incomplete, and a PrintWriter would hide the exception
                throw new IOException("the stream of the blob is closed");
            }
            append(data, offset, length);
        }

        @Override
        public void close() {
            isClosed = true;
        }
    }

    private void append(byte[] data, int offset, int length) throws IOException {
        Objects.checkFromIndexSize(offset, length, data.length);
        checkOpen();
        for (int done = 0; done < length; ) {
            int count = Math.min(length - done, CHUNK_BYTES - chunk.size());
            chunk.write(data, offset + done, count);
            done += count;
            if (chunk.size() == CHUNK_BYTES) {
                sendChunk();
            }
        }
    }

    /**
     * Waits until all data is stored, and returns the operation that publishes the blob, for a transaction within ten minutes.
     * Closing the writer then no longer aborts the upload. A second call returns the same operation.
     *
     * @throws IllegalStateException if the {@link #stream} is not closed
     */
    public Txn.Operation finish() throws IOException {
        if (publication == null) {
            checkOpen();
            if (!content.isClosed) {
                throw new IllegalStateException(
                        "close the stream of the blob first, because a wrapper may still buffer data");
            }
            if (declaredSize != 0 && sent + chunk.size() != declaredSize) {
                close();
                throw new IOException(
                        StrongroomException.invalid("the blob does not have the size that its upload declared"));
            }
            if (chunk.size() > 0) {
                sendChunk();
            }
            awaitChunks(0);
            isOpen = false;
            publication = Txn.putBlob(key, new Message().set("upload", upload).set("size", sent));
        }
        return publication;
    }

    /**
     * Calls {@link #finish}, publishes the blob, waits for that, and returns the revision.
     *
     * @throws IOException if the upload fails, so that nothing is published
     * @throws StrongroomException if the publication fails. To resolve an unknown outcome, call {@link #repeatCommit}
     */
    public long commit() throws IOException {
        return publish(caller);
    }

    /** Repeats a {@link #commit} whose outcome is unknown, as {@link Client#repeating} describes. */
    public long repeatCommit(String requestId) throws IOException {
        return publish(caller.repeating(requestId));
    }

    private long publish(Caller publisher) throws IOException {
        return publisher
                .write("kv/put", finish().message.message("request_put"), Message::revision)
                .await();
    }

    /** Aborts the upload in the background, unless it is finished. If that fails, the upload expires after ten minutes. */
    @Override
    public void close() {
        if (isOpen) {
            isOpen = false;
            inFlight.forEach(write -> write.cancel(true));
            inFlight.clear();
            caller.read("strongroom/blob/abort", request(), response -> null);
        }
    }

    private void checkOpen() throws IOException {
        if (!isOpen) {
            throw new IOException("the upload is finished or aborted");
        }
    }

    private Message request() {
        return new Message().set("key", key).set("upload", upload);
    }

    private void sendChunk() throws IOException {
        awaitChunks(CHUNKS_IN_FLIGHT - 1);
        Message request = request().set("offset", sent).set("data", new Bytes(chunk.toByteArray()));
        inFlight.add(caller.read("strongroom/blob/write", request, response -> null));
        sent += chunk.size();
        chunk.reset();
    }

    private void awaitChunks(int remaining) throws IOException {
        try {
            while (inFlight.size() > remaining) {
                await(inFlight.remove());
            }
        } catch (IOException failed) {
            close();
            throw failed;
        }
    }

    /** Waits for a call, and fails as the users of a stream expect. */
    static <T> T await(CallFuture<T> call) throws IOException {
        try {
            return call.await();
        } catch (StrongroomException failed) {
            throw new IOException(failed);
        } catch (CancellationException interrupted) {
            throw new InterruptedIOException("the transfer of the blob was interrupted");
        }
    }
}
