// SPDX-License-Identifier: Apache-2.0

// This file binds a client to the first cluster that responds. Each later call names that cluster, and the nodes of
// any other reject it (decision 0115).

package strongroom

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

// ErrReplaced means that for three seconds, only another cluster has responded. A restored, promoted, or new cluster
// may lack writes that the old one acknowledged. Discard what you have read, and create a new client.
var ErrReplaced = sentinel(reasonOtherCluster, NotApplied, "strongroom: the cluster was replaced")

const confirmReplacement = 3 * time.Second // so that one wrong endpoint is not mistaken for it

type binding struct {
	id        atomic.Uint64
	suspected atomic.Pointer[time.Time] // since when only another cluster has responded
}

func (b *binding) context(ctx context.Context) context.Context {
	if id := b.id.Load(); id != 0 {
		return metadata.AppendToOutgoingContext(ctx, "strongroom-cluster-id", strconv.FormatUint(id, 10))
	}
	return ctx
}

func isOtherCluster(err error) bool { return hasReason(err, reasonOtherCluster) }

// check takes the result of one attempt. Another cluster's rejection becomes transient, and later ErrReplaced.
func (b *binding) check(reply any, err error) error {
	if isOtherCluster(err) {
		now := time.Now()
		b.suspected.CompareAndSwap(nil, &now)
		if since := b.suspected.Load(); since != nil && now.Sub(*since) >= confirmReplacement {
			return ErrReplaced
		}
		return asUnavailable(err)
	}
	if err == nil && b.id.Load() == 0 {
		b.id.CompareAndSwap(0, clusterOf(reply))
	}
	if err == nil || isRejection(err) {
		b.suspected.Store(nil)
	}
	return err
}

// asUnavailable returns err with the code after which clientv3 tries again.
func asUnavailable(err error) error {
	transient := status.Convert(err).Proto()
	transient.Code = int32(codes.Unavailable)
	return status.ErrorProto(transient)
}

// clusterOf returns 0 if reply has no header.
func clusterOf(reply any) uint64 {
	switch reply := reply.(type) {
	case interface{ GetHeader() *pb.ResponseHeader }:
		return reply.GetHeader().GetClusterId()
	case *emptypb.Empty: // see call
		response, _ := message(reply.ProtoReflect().GetUnknown()).decode()
		header, _ := message(response.text(1)).decode()
		return header.numbers[1]
	}
	return 0
}

// Stream is a grpc.StreamClientInterceptor. It keeps watches and renewals from resuming on another cluster, and
// resumes them when an identity token ends.
func (i *Interceptor) Stream(ctx context.Context, description *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	options, err := i.withToken(ctx, conn, options)
	if err != nil {
		return nil, err
	}
	if description.StreamName == "LeaseKeepAlive" { // a lease must outlast the end user's token
		ctx = withoutMetadata(ctx, endUserToken)
	}
	token := i.tokens.current()
	stream, err := open(i.cluster.context(strict(ctx)), description, conn, method, options...)
	if err != nil {
		return nil, err
	}
	if i.tokens != nil {
		stream = tokenStream{stream, ctx, i.tokens, token}
	}
	return boundStream{stream, &i.cluster}, nil
}

type boundStream struct {
	grpc.ClientStream
	cluster *binding
}

func (s boundStream) RecvMsg(reply any) error {
	return forClientv3(s.cluster.check(reply, s.ClientStream.RecvMsg(reply)))
}
