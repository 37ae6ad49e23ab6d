/* SPDX-License-Identifier: Apache-2.0
 *
 * Manages the files of a sealed node. A seal is the emergency stop: the node wipes its keys from
 * memory, and serves no records until an operator on its machine unseals it. A restart must not
 * unseal it, because that may be a routine reboot (decision 0065).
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
 * directory, which needs no disk, so that the seal survives a restart of the process even if the
 * disk fails. SR_IO, SR_NO_SPACE. */
int sr_seal_marker_write(const char *data_dir, const char *note, struct sr_err *err);
/* Whether a marker exists, and if so, gets its note. An empty one counts, because a full disk can
 * leave it so. An I/O error counts too, so that a failing disk does not unseal the node. */
bool sr_seal_marker_read(const char *data_dir, char ret_note[SR_SEAL_NOTE_BYTES]);
/* Deletes the markers and the socket. SR_IO. */
int sr_seal_marker_remove(const char *data_dir, struct sr_err *err);
/* Listens on the socket, or connects to it. Returns a descriptor, which the caller closes, or
 * -errno. */
int sr_unseal_socket(const char *data_dir, bool listens);

#endif
