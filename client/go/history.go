// SPDX-License-Identifier: Apache-2.0

// This file implements the calls of proto/history.proto, except for the change feed.

package strongroom

import (
	"cmp"
	"context"
	"iter"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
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
	request := &wireRevisionAtRequest{TimeMs: uint64(max(at.UnixMilli(), 0))}
	response, err := call[wireRevisionAtResponse](ctx, c.ActiveConnection(), methodHistoryRevisionAt, request)
	if hasReason(err, reasonTimeCompacted) {
		return 0, asKind(err, rpctypes.ErrCompacted)
	}
	return response.GetRevision(), clientv3.ContextError(ctx, err)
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

func (q HistoryQuery) request(op clientv3.Op) *wireHistoryRequest {
	request := &wireHistoryRequest{Key: op.KeyBytes(), RangeEnd: op.RangeBytes(), Limit: op.Limit(), WithValues: !op.IsKeysOnly(),
		MinRevision: q.MinRevision, MaxRevision: q.MaxRevision, MinTimeMs: uint64(max(q.Since.UnixMilli(), 0)), OldestFirst: q.OldestFirst}
	if !q.Until.IsZero() {
		request.MaxTimeMs = uint64(max(q.Until.UnixMilli(), 1)) // 0 would mean no bound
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
		for request := query.request(op); ; {
			page, err := callWithKeys[wireHistoryResponse](ctx, c, methodHistoryList, request)
			if err != nil {
				yield(Change{}, clientv3.ContextError(ctx, err))
				return
			}
			for _, version := range page.Versions {
				if !yield(changeOf(version), nil) {
					return
				}
			}
			if request.PageToken = page.NextPageToken; len(request.PageToken) == 0 {
				return
			}
		}
	}
}

func changeOf(version *wireVersion) Change {
	return Change{
		Record:          cmp.Or(version.GetKv(), &mvccpb.KeyValue{}),
		Deleted:         version.GetDeleted(),
		Time:            timeOf(version.GetTimeMs()),
		Size:            int64(version.GetSize()),
		Author:          version.GetAuthor(),
		OnBehalfOf:      version.GetOnBehalfOf(),
		Purpose:         version.GetPurpose(),
		EndUserVerified: version.GetEndUserVerified(),
	}
}
