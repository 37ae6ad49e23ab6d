/* SPDX-License-Identifier: Apache-2.0
 *
 * The files of a sealed node:
 *
 *   DIR/sealed   the user that sealed it and the time, as one line. It blocks every startup
 *   DIR/unseal   a Unix socket. The response to SR_UNSEAL_REQUEST is SR_UNSEAL_DONE or an error
 */
#ifndef SR_NODE_DATADIR_SEAL_MARKER_H
#define SR_NODE_DATADIR_SEAL_MARKER_H

#include "base/err.h"

#define SR_SEAL_NOTE_BYTES 512
#define SR_UNSEAL_REQUEST  "unseal"
#define SR_UNSEAL_DONE     "ok"

/* Writes and syncs the marker. Under systemd a second one is first written to the runtime
 * directory, which needs no disk. SR_IO, SR_NO_SPACE. */
int sr_seal_marker_write(const char *data_dir, const char *note, struct sr_err *err);
/* Whether a marker exists. An empty one counts, and so does an I/O error. */
bool sr_seal_marker_read(const char *data_dir, char ret_note[SR_SEAL_NOTE_BYTES]);
/* Deletes the markers and the socket. SR_IO. */
int sr_seal_marker_remove(const char *data_dir, struct sr_err *err);
/* Listen on the socket, or connect to it. Returns a descriptor, or -errno. */
int sr_unseal_socket(const char *data_dir, bool listens);

#endif
