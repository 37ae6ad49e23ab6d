// SPDX-License-Identifier: Apache-2.0

package strongroom

import (
	"encoding/json"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func TestAnUpdateStartsAgainAfterAConflictAndKeepsTheLease(t *testing.T) {
	client, ctx := connect(t)
	lease := must(client.Grant(ctx, 600)).ID
	revision := must(client.Update(ctx, "updated", func(record *mvccpb.KeyValue) ([]byte, error) {
		if record == nil {
			must(client.Put(ctx, "updated", "10", clientv3.WithLease(lease)))
		}
		return json.Marshal(must(JSON[int](record)) + 1)
	}))
	record := must(client.Get(ctx, "updated")).Kvs[0]
	equal(t, string(record.Value), "11")
	equal(t, record.ModRevision, revision)
	equal(t, record.Lease, int64(lease))
	equal(t, errorOf(JSON[string](record)).Error(), "strongroom: the value is not JSON of the type string")
}
