// SPDX-License-Identifier: Apache-2.0

// This file reads a range of any size in pages.

package strongroom

import (
	"cmp"
	"context"
	"iter"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	pageRecords = 1000
	pageBytes   = "1048576"
)

// ErrErased means that an erasure changed the records during a List. Discard them, and list again.
var ErrErased = sentinel(reasonReadErased, NotApplied, "strongroom: an erasure changed the records during the read")

// List yields the records with prefix, in key order and at one revision (0: the newest). It
// ends after an error. Unlike Get, it reads about 1 MiB at a time, so the range may be larger than a node's memory.
func (c *Client) List(ctx context.Context, prefix string, revision int64) iter.Seq2[*mvccpb.KeyValue, error] {
	ctx = withMetadata(WithRetained(ctx), "strongroom-page-bytes", pageBytes)
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
	return func(yield func(*mvccpb.KeyValue, error) bool) {
		from, revision, left := cmp.Or(prefix, "\x00"), max(revision, 0), int64(-1)
		for more := true; more; {
			page, err := c.Get(ctx, from, end, clientv3.WithRev(revision), clientv3.WithLimit(pageRecords))
			if err == nil && left >= 0 && page.Count != left {
				err = ErrErased
			}
			if err != nil {
				yield(nil, err)
				return
			}
			revision, left, more = cmp.Or(revision, page.Header.Revision), page.Count-int64(len(page.Kvs)), page.More
			for _, record := range page.Kvs {
				from = string(record.Key) + "\x00"
				if !yield(record, nil) {
					return
				}
			}
		}
	}
}
