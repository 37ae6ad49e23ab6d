// SPDX-License-Identifier: Apache-2.0

// This file reads a value as JSON, and changes a record without overwriting a concurrent write.

package strongroom

import (
	"context"
	"encoding/json"
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// JSON parses the value of record. For a nil record, it returns the zero value. Its error does not quote the value.
func JSON[T any](record *mvccpb.KeyValue) (T, error) {
	var value, zero T
	if record != nil && json.Unmarshal(record.Value, &value) != nil {
		return zero, fmt.Errorf("strongroom: the value is not JSON of the type %T", zero)
	}
	return value, nil
}

// Update replaces a record with the value that modify computes from it, and returns the revision of the write. The
// record keeps its lease.
//
// modify gets nil if the key does not exist. If another write comes first, it runs again with the new record until ctx
// ends, so it must have no side effects. If it fails, Update writes nothing and returns its error. After an
// [OutcomeUnknownError], only a read shows whether the value was written.
func (c *Client) Update(ctx context.Context, key string, modify func(record *mvccpb.KeyValue) ([]byte, error)) (int64, error) {
	current, err := c.Get(ctx, key)
	if err != nil {
		return 0, err
	}
	for records := current.Kvs; ; {
		var record *mvccpb.KeyValue
		if len(records) > 0 {
			record = records[0]
		}
		value, err := modify(record)
		if err != nil {
			return 0, err
		}
		response, err := c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", record.GetModRevision())).
			Then(clientv3.OpPut(key, string(value), clientv3.WithLease(clientv3.LeaseID(record.GetLease())))).
			Else(clientv3.OpGet(key)).Commit()
		if err != nil {
			return 0, err
		}
		if response.Succeeded {
			return response.Header.Revision, nil
		}
		records = response.Responses[0].GetResponseRange().GetKvs()
	}
}
