// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.io.IOException;
import java.io.InputStream;
import java.util.Collections;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.function.Supplier;

/**
 * Uploads an InputStream. A failed upload has consumed a part of it, so a retry with the same stream would publish only the rest.
 * A failure therefore closes the stream. It is also remembered, because some streams stay readable after their close.
 */
final class BlobSources {
    private static final Set<InputStream> FAILED =
            Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

    private BlobSources() {}

    static long upload(InputStream source, Supplier<BlobWriter> create) throws IOException {
        if (FAILED.contains(source)) {
            throw StrongroomException.invalid(
                    "a failed upload may have consumed a part of this stream; open a new one");
        }
        try (BlobWriter blob = create.get()) {
            source.transferTo(blob.stream());
            blob.stream().close();
            return blob.commit();
        } catch (IOException | RuntimeException failure) {
            FAILED.add(source);
            try {
                source.close();
            } catch (IOException unclosed) {
                failure.addSuppressed(unclosed);
            }
            throw failure;
        }
    }
}
