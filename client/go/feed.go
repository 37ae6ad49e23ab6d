// SPDX-License-Identifier: Apache-2.0

// This file reads the change feed (docs/change-feed.md).

package strongroom

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// FeedType is what a consumer of the change feed must do to keep its copy of the records correct.
type FeedType int

// The values are those of Change.Type in proto/history.proto.
const (
	FeedPut     FeedType = 1 // store the record
	FeedDelete  FeedType = 2 // delete the record
	FeedHide    FeedType = 3 // delete the subject's records, or stop using them
	FeedRestore FeedType = 4 // delete them; a FeedPut of each of its records follows
	FeedErase   FeedType = 5 // delete them, and everything that was derived from them
	FeedPurge   FeedType = 6 // delete the record's versions before BeforeRevision
)

// FeedChange is one change in the change feed. A field that does not apply to its type is zero.
type FeedChange struct {
	Type           FeedType
	Revision       int64     // its place in the feed; a FeedPut may have an earlier ModRevision
	Time           time.Time // when it was committed
	Key            string    // FeedPut, FeedDelete, and FeedPurge
	Subject        string    // FeedHide, FeedRestore, and FeedErase: a prefix, such as "person/4711/"
	Version        Change    // FeedPut and FeedDelete
	BeforeRevision int64     // FeedPurge
}

// FeedQuery selects a page of the change feed.
type FeedQuery struct {
	// A prefix, or a key pattern such as "person/*/". The caller needs the permission to read all keys with the prefix
	// before the first star.
	Keys string
	// That of the previous page for the same Keys. If it is empty, the feed starts with a FeedPut for each current
	// record, or else after AfterRevision if that is set.
	Position      []byte
	AfterRevision int64
	PageSize      int // 0: as many changes as fit in about 1 MiB
}

// FeedPage is one page of the change feed.
type FeedPage struct {
	Changes  []FeedChange // any page can have none
	Position []byte       // store it atomically with the effect of the changes, also if there are none
	More     bool         // false: the feed has reached the current revision
	// All changes up to this revision have been returned. 0: the records at the start are not complete yet.
	CompleteRevision int64
	// One retention or hold covers the keys. If not, a compaction can invalidate the position.
	Retained bool
}

// Changes returns one page of the change feed, and does not wait for changes.
//
// The error wraps rpctypes.ErrCompacted if the changes since the position are no longer retained, and [ErrReplaced]
// if a takeover has invalidated the position. After both, discard your copy and start again. The detail "fork_revision"
// of [Info] shows where the histories parted.
func (c *Client) Changes(ctx context.Context, query FeedQuery) (FeedPage, error) {
	response, err := callWithKeys[wireChangesResponse](ctx, c, methodHistoryChanges, query.request())
	switch {
	case err == nil:
		return feedPageOf(response)
	case hasReason(err, reasonPositionCompacted):
		return FeedPage{}, asKind(err, rpctypes.ErrCompacted)
	case hasReason(err, reasonPositionReplaced):
		return FeedPage{}, asKind(err, ErrReplaced)
	}
	return FeedPage{}, clientv3.ContextError(ctx, err)
}

// A position is valid only for the same range and pattern, so all clients derive them alike (decision 0268).
func (q FeedQuery) request() *wireChangesRequest {
	prefix, _, isPattern := strings.Cut(q.Keys, "*")
	op := clientv3.OpGet(prefix, clientv3.WithPrefix())
	request := &wireChangesRequest{Key: op.KeyBytes(), RangeEnd: op.RangeBytes(), Position: q.Position, Limit: int64(q.PageSize)}
	if isPattern {
		request.Pattern = q.Keys
	}
	if len(q.Position) == 0 {
		request.AfterRevision = q.AfterRevision
	}
	return request
}

func feedPageOf(response *wireChangesResponse) (FeedPage, error) {
	page := FeedPage{Position: response.Position, More: response.More, CompleteRevision: response.CompleteRevision,
		Retained: response.Retained}
	for _, received := range response.Changes {
		change := FeedChange{Type: FeedType(received.Type), Revision: received.Revision, Time: timeOf(received.TimeMs),
			Key: string(received.Key), Subject: string(received.Subject), BeforeRevision: received.BeforeRevision}
		switch change.Type {
		case FeedPut, FeedDelete:
			change.Version = changeOf(received.Version)
		case FeedHide, FeedRestore, FeedErase, FeedPurge:
		default: // a consumer that skipped it might keep records that it must delete
			return FeedPage{}, fmt.Errorf("strongroom: a change has the unknown type %d", change.Type)
		}
		page.Changes = append(page.Changes, change)
	}
	return page, nil
}
