// SPDX-License-Identifier: Apache-2.0

package strongroom

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// testGeneration returns the generation of a cluster of the store 7. A higher ID is a successor.
func testGeneration(id uint64) string { return fmt.Sprintf("%016x-%016x-%016x-%016x", 7, id, 0, id) }

func TestAWatchAsTheFirstCallFailsAsCompactedAtATakeover(t *testing.T) {
	var cluster atomic.Uint64
	cluster.Store(7)
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		id := cluster.Load()
		if method, _ := grpc.MethodFromServerStream(stream); method == methodClusterMemberStatus {
			return must(status.New(codes.FailedPrecondition, "another cluster").WithDetails(&errdetails.ErrorInfo{
				Domain: "strongroom", Reason: reasonOtherCluster, Metadata: map[string]string{"generation": testGeneration(id)}})).Err()
		}
		header := &pb.ResponseHeader{ClusterId: id, Revision: 1}
		stream.RecvMsg(&pb.WatchRequest{})
		stream.SendMsg(&pb.WatchResponse{Header: header, Created: true})
		if id != 7 {
			stream.SendMsg(&pb.WatchResponse{Header: header, Canceled: true, CompactRevision: 2})
		}
		<-stream.Context().Done()
		return nil
	}))
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go server.Serve(listener)
	defer server.Stop()
	interceptor := &Interceptor{OnlyEndpoints: true, AttemptTimeout: time.Minute}
	client := must(NewWith(clientv3.Config{Endpoints: []string{listener.Addr().String()}, Logger: zap.NewNop()}, interceptor))
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	watch := client.Watch(ctx, "k")
	<-interceptor.cluster.members.probed.Done()
	cluster.Store(8)
	interceptor.cluster.members.alert()
	if response := <-watch; response.Err() != rpctypes.ErrCompacted {
		t.Fatalf("the watch was closed with %v", response.Err())
	}
}

func TestASuccessorThatReportsFirstIsNotForgotten(t *testing.T) {
	for _, noFollow := range []bool{false, true} {
		b := &binding{noFollow: noFollow}
		b.members = newMembers(b, clientv3.Config{}, time.Minute)
		b.id.Store(7)
		for _, id := range []uint64{9, 8, 7} {
			b.observe(testGeneration(id))
		}
		if b.id.Load() != 9 || b.isSuperseded.Load() {
			t.Errorf("with noFollow = %v, the cluster is %d, and isSuperseded = %v", noFollow, b.id.Load(), b.isSuperseded.Load())
		}
	}
}
