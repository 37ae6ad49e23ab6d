// SPDX-License-Identifier: Apache-2.0

// This file rejects a delete of all records, unless the caller has stated that intent. clientv3 builds one from an empty
// prefix, which is far more likely a variable that was not set.

package strongroom

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var errDeletesAll = status.Error(codes.InvalidArgument,
	"strongroom: an empty prefix would delete every record; if that is intended, use WithDeleteAll")

type deleteAllKey struct{}

// WithDeleteAll returns a context in which a delete may have an empty prefix, and so delete every record. In any other,
// such a delete or transaction fails with the code InvalidArgument.
func WithDeleteAll(ctx context.Context) context.Context {
	return context.WithValue(ctx, deleteAllKey{}, true)
}

func deletesAll(request any) bool {
	switch request := request.(type) {
	case *pb.DeleteRangeRequest:
		return string(request.GetKey()) == "\x00" && string(request.GetRangeEnd()) == "\x00"
	case *pb.TxnRequest:
		return slices.ContainsFunc(slices.Concat(request.GetSuccess(), request.GetFailure()), func(op *pb.RequestOp) bool {
			return deletesAll(op.GetRequestDeleteRange()) || deletesAll(op.GetRequestTxn())
		})
	}
	return false
}
