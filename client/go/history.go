// SPDX-License-Identifier: Apache-2.0

// This file implements the calls of proto/history.proto, except for the change feed.

package strongroom

import (
	"context"
	"iter"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// Change is one version in the history of a key.
type Change struct {
	Record  *mvccpb.KeyValue // of a deletion: only Key and ModRevision
	Deleted bool
	Time    time.Time
	Size    int64 // of the value, also with WithKeysOnly
	// Who wrote it, and what that call stated. Empty if it stated nothing, or if the cluster wrote it.
	Author, OnBehalfOf, Purpose string
	// The call had a valid token of the end user. Otherwise OnBehalfOf is only claimed, whatever its form.
	EndUserVerified bool
}

// RevisionAt returns the revision that was current at a time, for clientv3.WithRev. If that is no longer retained, the
// error wraps rpctypes.ErrCompacted and names the oldest available time.
func (c *Client) RevisionAt(ctx context.Context, at time.Time) (int64, error) {
	request := message{}.number(1, uint64(max(at.UnixMilli(), 0)))
	response, err := call(ctx, c.ActiveConnection(), methodHistoryRevisionAt, request)
	if hasReason(err, reasonTimeCompacted) {
		return 0, asKind(err, rpctypes.ErrCompacted)
	}
	return int64(response.numbers[2]), clientv3.ContextError(ctx, err)
}

// WithRetained returns a context in which Get accepts a compacted revision for keys with a retention or a legal hold.
// GetAt and List use it.
func WithRetained(ctx context.Context) context.Context {
	return withMetadata(ctx, "strongroom-retained", "true")
}

// GetAt is like Get, for the records as they were at a time.
func (c *Client) GetAt(ctx context.Context, key string, at time.Time,
	options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	revision, err := c.RevisionAt(ctx, at)
	if err != nil {
		return nil, err
	}
	return c.Get(WithRetained(ctx), key, append([]clientv3.OpOption{clientv3.WithRev(revision)}, options...)...)
}

// History yields the retained changes of each key, newest first. It ends after an error. The options are WithPrefix,
// WithRange, WithFromKey, WithKeysOnly, and WithLimit, which sets the size of a page.
func (c *Client) History(ctx context.Context, key string, options ...clientv3.OpOption) iter.Seq2[Change, error] {
	return c.HistoryWithin(ctx, key, HistoryQuery{}, options...)
}

// HistoryQuery selects a part of the history, and its order. Each bound is inclusive, and a zero value means none.
type HistoryQuery struct {
	MinRevision, MaxRevision int64
	Since, Until             time.Time
	OldestFirst              bool // for each key; the keys always ascend
}

func (q HistoryQuery) appendTo(request message) message {
	request = request.number(6, uint64(q.MinRevision)).number(7, uint64(q.MaxRevision)).
		number(8, uint64(max(q.Since.UnixMilli(), 0)))
	if !q.Until.IsZero() {
		request = request.number(9, uint64(max(q.Until.UnixMilli(), 1))) // 0 would mean no bound
	}
	if q.OldestFirst {
		request = request.number(10, 1)
	}
	return request
}

// HistoryWithin is like History, for the changes that the query selects. It fails with the code InvalidArgument if a
// lower bound exceeds its upper bound.
func (c *Client) HistoryWithin(ctx context.Context, key string, query HistoryQuery,
	options ...clientv3.OpOption) iter.Seq2[Change, error] {
	op := clientv3.OpGet(key, options...)
	return func(yield func(Change, error) bool) {
		if op.Rev()|op.MinModRev()|op.MaxModRev()|op.MinCreateRev()|op.MaxCreateRev() != 0 { // they would be ignored
			yield(Change{}, status.Error(codes.InvalidArgument, "strongroom: to select revisions of the history, use a HistoryQuery"))
			return
		}
		for token := ""; ; {
			request := message{}.text(1, string(op.KeyBytes())).text(2, string(op.RangeBytes())).
				number(3, uint64(op.Limit())).text(5, token)
			if !op.IsKeysOnly() {
				request = request.number(4, 1)
			}
			page, err := c.callWithKeys(ctx, methodHistoryList, query.appendTo(request))
			if err != nil {
				yield(Change{}, clientv3.ContextError(ctx, err))
				return
			}
			for _, version := range page.bytes[2] {
				if change, err := decodeChange(version); !yield(change, err) || err != nil {
					return
				}
			}
			if token = page.text(3); token == "" {
				return
			}
		}
	}
}

func decodeChange(version message) (Change, error) {
	f, err := version.decode()
	if err != nil {
		return Change{}, err
	}
	change := Change{&mvccpb.KeyValue{}, f.numbers[2] != 0, f.time(3), int64(f.numbers[4]), f.text(5), f.text(6), f.text(7),
		f.numbers[10] != 0}
	return change, proto.Unmarshal([]byte(f.text(1)), change.Record)
}
