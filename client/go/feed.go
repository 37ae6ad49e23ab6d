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
	response, err := c.callWithKeys(ctx, methodHistoryChanges, query.encode())
	switch {
	case err == nil:
		return decodeFeedPage(response)
	case hasReason(err, reasonPositionCompacted):
		return FeedPage{}, asKind(err, rpctypes.ErrCompacted)
	case hasReason(err, reasonPositionReplaced):
		return FeedPage{}, asKind(err, ErrReplaced)
	}
	return FeedPage{}, clientv3.ContextError(ctx, err)
}

// A position is valid only for the same range and pattern, so all clients derive them alike (decision 0268).
func (q FeedQuery) encode() message {
	prefix, _, isPattern := strings.Cut(q.Keys, "*")
	op := clientv3.OpGet(prefix, clientv3.WithPrefix())
	request := message{}.text(1, string(op.KeyBytes())).text(2, string(op.RangeBytes())).number(6, uint64(q.PageSize))
	if isPattern {
		request = request.text(3, q.Keys)
	}
	if len(q.Position) > 0 {
		return request.text(4, string(q.Position))
	}
	return request.number(5, uint64(q.AfterRevision))
}

func decodeFeedPage(f fields) (FeedPage, error) {
	page := FeedPage{Position: []byte(f.text(3)), More: f.numbers[4] != 0, CompleteRevision: int64(f.numbers[5]),
		Retained: f.numbers[6] != 0}
	for _, encoded := range f.bytes[2] {
		change, err := decodeFeedChange(encoded)
		if err != nil {
			return FeedPage{}, err
		}
		page.Changes = append(page.Changes, change)
	}
	return page, nil
}

func decodeFeedChange(encoded message) (FeedChange, error) {
	f, err := encoded.decode()
	if err != nil {
		return FeedChange{}, err
	}
	change := FeedChange{Type: FeedType(f.numbers[1]), Revision: int64(f.numbers[2]), Time: f.time(3), Key: f.text(4),
		Subject: f.text(5), BeforeRevision: int64(f.numbers[7])}
	switch change.Type {
	case FeedPut, FeedDelete:
		change.Version, err = decodeChange(message(f.text(6)))
	case FeedHide, FeedRestore, FeedErase, FeedPurge:
	default: // a consumer that skipped it might keep records that it must delete
		err = fmt.Errorf("strongroom: a change has the unknown type %d", change.Type)
	}
	return change, err
}
