/* SPDX-License-Identifier: Apache-2.0
 *
 * What a sealed node has in its data directory:
 *
 *   DIR/sealed   who sealed it and when, as one line. No start goes past this file
 *   DIR/unseal   a Unix socket. Who sends SR_UNSEAL_REQUEST gets SR_UNSEAL_DONE, or why not
 */
#ifndef SR_NODE_DATADIR_SEAL_MARKER_H
#define SR_NODE_DATADIR_SEAL_MARKER_H

#include "base/err.h"

#define SR_SEAL_NOTE_BYTES 512
#define SR_UNSEAL_REQUEST  "unseal"
#define SR_UNSEAL_DONE     "ok"

/* Write the mark, and sync it. Under systemd a second one goes into the runtime directory first,
 * which needs no disk. SR_IO, SR_NO_SPACE. */
int sr_seal_marker_write(const char *data_dir, const char *note, struct sr_err *err);
/* Whether there is a mark. An empty one counts, and so does a disk that cannot tell. */
bool sr_seal_marker_read(const char *data_dir, char ret_note[SR_SEAL_NOTE_BYTES]);
/* Remove marks and socket. SR_IO. */
int sr_seal_marker_remove(const char *data_dir, struct sr_err *err);
/* Listen on the socket, or connect to it. Returns a descriptor, or -errno. */
int sr_unseal_socket(const char *data_dir, bool listens);

#endif
