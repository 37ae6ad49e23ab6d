// SPDX-License-Identifier: Apache-2.0

// This file implements the lookups of proto/index.proto.

package strongroom

import (
	"context"
	"iter"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// ErrDuplicate means that a write violates a unique index, and had no effect. Test for it with [errors.Is].
var ErrDuplicate = sentinel(reasonIndexDuplicate, NotApplied, "strongroom: another record has this value in a unique index")

// Query selects records through an index, which `strongroom index create` defines.
type Query struct {
	Index      string
	Values     []string // of the first fields; "42" finds both the string and the number
	Range      *Range   // of the field after those
	All        bool     // allows a query without values and bounds, which finds all indexed records
	Prefix     string   // only keys that begin with it
	Descending bool
	KeysOnly   bool
	PageSize   int    // 0: 100. A page has at most 1,000 records, and may have fewer, or none
	PageToken  string // from FindPage. Outside a subject, it shows an indexed value
}

// Range is the indexed values from Start up to, but not including, End. An empty bound is open. A time field
// takes times such as "2026-03" or the result of [time.Time.Format] with [time.RFC3339Nano].
type Range struct{ Start, End string }

// Find yields the matching records that the caller may read, in the order of their indexed values. Each page shows the
// current state. It ends after an error.
func (c *Client) Find(ctx context.Context, query Query) iter.Seq2[*mvccpb.KeyValue, error] {
	return func(yield func(*mvccpb.KeyValue, error) bool) {
		for query := query; ; {
			records, token, err := c.FindPage(ctx, query)
			if err != nil {
				yield(nil, err)
			}
			for _, record := range records {
				if !yield(record, nil) {
					return
				}
			}
			if query.PageToken = token; token == "" {
				return
			}
		}
	}
}

// FindPage returns one page of [Client.Find], and the token of the next, which is empty after the last.
func (c *Client) FindPage(ctx context.Context, query Query) ([]*mvccpb.KeyValue, string, error) {
	request := &wireFindRequest{Index: query.Index, Values: query.Values, All: query.All, Prefix: []byte(query.Prefix),
		Descending: query.Descending, Limit: int64(query.PageSize), KeysOnly: query.KeysOnly, PageToken: []byte(query.PageToken)}
	if query.Range != nil {
		request.Start, request.End = query.Range.Start, query.Range.End
	}
	page, err := callWithKeys[wireFindResponse](ctx, c, methodIndexFind, request)
	return page.GetKvs(), string(page.GetNextPageToken()), clientv3.ContextError(ctx, err)
}
