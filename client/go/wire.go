// SPDX-License-Identifier: Apache-2.0

// This file calls the methods of strongroom.v1. make-messages generates their messages, whose names begin with "wire".

package strongroom

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// call makes a unary call. After an error, the response is nil, whose getters return zero values.
func call[Response any](ctx context.Context, conn *grpc.ClientConn, method string, request proto.Message) (*Response, error) {
	response := new(Response)
	if err := conn.Invoke(ctx, method, request, response, grpc.WaitForReady(true), grpc.MaxCallRecvMsgSize(256<<20)); err != nil {
		return nil, err
	}
	return response, nil
}

// callWithKeys is call for a request that contains keys, which bypass Client.KV.
func callWithKeys[Response any](ctx context.Context, c *Client, method string, request proto.Message) (*Response, error) {
	if c.KV != c.kv {
		return nil, ErrWrapped
	}
	return call[Response](ctx, c.ActiveConnection(), method, request)
}

// timeOf converts milliseconds since 1970, in which 0 means none.
func timeOf(ms uint64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(ms))
}
