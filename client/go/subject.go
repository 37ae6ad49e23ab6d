// SPDX-License-Identifier: Apache-2.0

// This file implements the call of proto/subject_export.proto.

package strongroom

import (
	"context"
	"encoding/json"
	"io"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// SubjectExport is the summary of an export, which is also its last line.
type SubjectExport struct {
	Revision        int64    `json:"revision"`
	CompactRevision int64    `json:"compact_revision"` // older versions may be only in backups
	Versions        int64    `json:"versions"`
	Unreadable      int64    `json:"unreadable"`    // versions that are missing, in whole or in part
	PurgePending    int64    `json:"purge_pending"` // versions that are to be purged, and may be about another person
	Accesses        int64    `json:"accesses"`
	Audit           string   `json:"audit"`       // "complete", "partial", "disabled", or "omitted"
	AuditSince      string   `json:"audit_since"` // in RFC 3339; earlier accesses are unknown
	AuditGaps       []string `json:"audit_gaps"`  // what the audit log does not cover
}

// ExportSubject writes everything about a subject, such as "person/4711/", to out, as the JSON lines of `strongroom export
// --subject`. It needs read permission for the subject and, with accesses, for the audit log. It fails if the subject is
// hidden. After an error, discard the output.
func (c *Client) ExportSubject(ctx context.Context, subject string, accesses bool, out io.Writer) (SubjectExport, error) {
	var summary SubjectExport
	for request := (&wireSubjectExportRequest{Subject: []byte(subject), NoAudit: !accesses}); ; {
		page, err := callWithKeys[wireSubjectExportResponse](idempotent(ctx), c, methodSubjectExport, request)
		if err != nil {
			return summary, clientv3.ContextError(ctx, err)
		}
		lines := page.Lines
		if _, err := io.WriteString(out, lines); err != nil {
			return summary, err
		}
		if request.PageToken = page.NextPageToken; len(request.PageToken) == 0 {
			last := strings.LastIndexByte(strings.TrimSuffix(lines, "\n"), '\n') + 1
			err := json.Unmarshal([]byte(lines[last:]), &summary)
			return summary, err
		}
	}
}
