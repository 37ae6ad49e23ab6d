// SPDX-License-Identifier: Apache-2.0

package strongroom

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// freezingNode returns the address of a node of the cluster 7. It stops responding if shouldFreeze returns true for a
// read, but keeps its connections open, and acknowledges keepalives.
func freezingNode(t *testing.T, shouldFreeze func() bool) string {
	generation := "0000000000000007-0000000000000001-0000000000000000-0000000000000007"
	rejection := must(status.New(codes.FailedPrecondition, "another cluster").WithDetails(&errdetails.ErrorInfo{
		Domain: "strongroom", Reason: reasonOtherCluster, Metadata: map[string]string{"generation": generation}}))
	var isFrozen atomic.Bool
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		isProbe := method == methodClusterMemberStatus
		if isFrozen.Load() || !isProbe && shouldFreeze() {
			isFrozen.Store(true)
			<-stream.Context().Done()
			return stream.Context().Err()
		}
		if isProbe {
			return rejection.Err()
		}
		return stream.SendMsg(&pb.RangeResponse{Header: &pb.ResponseHeader{ClusterId: 7}})
	}))
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

func TestAReadLeavesAFrozenNode(t *testing.T) {
	// The first read binds the client, and the second freezes its node.
	var reads atomic.Int32
	isSecond := func() bool { return reads.Add(1) == 2 }
	config := clientv3.Config{Endpoints: []string{freezingNode(t, isSecond), freezingNode(t, isSecond)}, Logger: zap.NewNop()}
	client := must(NewWith(config, &Interceptor{OnlyEndpoints: true}))
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 4 {
		must(client.Get(ctx, "k"))
	}
}
