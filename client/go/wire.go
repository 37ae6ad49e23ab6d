// SPDX-License-Identifier: Apache-2.0

// This file encodes the few messages of strongroom.v1 that the package uses, so that it needs no generated code.

package strongroom

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

// message is an encoded protobuf message.
type message []byte

func (m message) number(field protowire.Number, value uint64) message {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), value)
}

func (m message) text(field protowire.Number, value string) message {
	return protowire.AppendString(protowire.AppendTag(m, field, protowire.BytesType), value)
}

// fields is a decoded message. A missing field reads as zero.
type fields struct {
	numbers map[protowire.Number]uint64
	bytes   map[protowire.Number][]message
}

func (f fields) text(field protowire.Number) string {
	if values := f.bytes[field]; len(values) > 0 {
		return string(values[len(values)-1])
	}
	return ""
}

func (f fields) time(field protowire.Number) time.Time {
	if f.numbers[field] == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(f.numbers[field]))
}

func (m message) decode() (fields, error) {
	f := fields{map[protowire.Number]uint64{}, map[protowire.Number][]message{}}
	for len(m) > 0 {
		field, kind, size := protowire.ConsumeField(m)
		if size < 0 {
			return f, protowire.ParseError(size)
		}
		_, _, tagSize := protowire.ConsumeTag(m)
		switch kind {
		case protowire.VarintType:
			f.numbers[field], _ = protowire.ConsumeVarint(m[tagSize:])
		case protowire.BytesType:
			value, _ := protowire.ConsumeBytes(m[tagSize:])
			f.bytes[field] = append(f.bytes[field], value)
		}
		m = m[size:]
	}
	return f, nil
}

// call makes a unary call. Protobuf preserves unknown fields, so an Empty can carry any message.
func call(ctx context.Context, conn *grpc.ClientConn, method string, request message) (fields, error) {
	var in, out emptypb.Empty
	in.ProtoReflect().SetUnknown([]byte(request))
	if err := conn.Invoke(ctx, method, &in, &out, grpc.WaitForReady(true), grpc.MaxCallRecvMsgSize(256<<20)); err != nil {
		return fields{}, err
	}
	return message(out.ProtoReflect().GetUnknown()).decode()
}

// callWithKeys is call for a request that contains keys, which bypass Client.KV.
func (c *Client) callWithKeys(ctx context.Context, method string, request message) (fields, error) {
	if c.KV != c.kv {
		return fields{}, ErrWrapped
	}
	return call(ctx, c.ActiveConnection(), method, request)
}
