// SPDX-License-Identifier: Apache-2.0

package strongroom

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

var errLost = status.Error(codes.Unavailable, "the connection was lost")

// scripted returns a client of a server that fails the first writes with script, and a function that returns the
// request ID of each write that has arrived.
func scripted(t *testing.T, probe error, script ...error) (*Client, func() []string) {
	var mutex sync.Mutex
	var ids []string
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) (err error) {
		mutex.Lock()
		if method, _ := grpc.MethodFromServerStream(stream); method == methodHistoryRevisionAt {
			err = probe
		} else if method == "/etcdserverpb.KV/Put" {
			if len(ids) < len(script) {
				err = script[len(ids)]
			}
			ids = append(ids, append(metadata.ValueFromIncomingContext(stream.Context(), "strongroom-request-id"), "")[0])
		}
		mutex.Unlock()
		if err != nil {
			return err
		}
		return stream.SendMsg(&emptypb.Empty{})
	}))
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	client := must(NewWith(clientv3.Config{Endpoints: []string{listener.Addr().String()}, Logger: zap.NewNop()},
		&Interceptor{AttemptTimeout: time.Second}))
	t.Cleanup(func() { client.Close() })
	return client, func() []string {
		mutex.Lock()
		defer mutex.Unlock()
		return slices.Clone(ids)
	}
}

func unknownOf(t *testing.T, err error) (unknown *OutcomeUnknownError) {
	t.Helper()
	equal(t, errors.As(err, &unknown), true)
	return unknown
}

func TestARejectionResolvesOnlyItsOwnAttempt(t *testing.T) {
	denied := rpctypes.ErrGRPCPermissionDenied
	client, ids := scripted(t, nil, rpctypes.ErrGRPCNoLeader, denied, errLost, denied, denied)
	_, err := client.Put(t.Context(), "k", "v")
	equal(t, err, rpctypes.ErrPermissionDenied)
	_, err = client.Put(t.Context(), "k", "v")
	_, err = client.Put(Repeat(t.Context(), unknownOf(t, err)), "k", "v")
	unknown := unknownOf(t, err)
	must(client.Put(Repeat(t.Context(), unknown), "k", "v"))
	equal(t, len(slices.Compact(ids())), 2)

	sent := len(ids())
	unknown.write.created = time.Now().Add(-repeatWindow)
	_, err = client.Put(Repeat(t.Context(), unknown), "k", "v")
	equal(t, unknownOf(t, err).CanRepeat(), false)
	equal(t, len(ids()), sent)
}

// stated returns an error whose code and message reveal nothing.
func stated(reason string, metadata map[string]string) error {
	info := &errdetails.ErrorInfo{Reason: reason, Domain: "strongroom", Metadata: metadata}
	return must(status.New(codes.Internal, "any text").WithDetails(info)).Err()
}

func TestATransientRejectionLeavesTheOutcomeKnown(t *testing.T) {
	for _, retry := range []string{"any_node", "other_node"} {
		transient := stated("OF_A_NEWER_SERVER", map[string]string{"outcome": "not_applied", "retry": retry})
		client, _ := scripted(t, nil, transient, rpctypes.ErrGRPCPermissionDenied)
		_, err := client.Put(t.Context(), "k", "v")
		equal(t, err, rpctypes.ErrPermissionDenied)
		equal(t, Info(err).Reason, "PERMISSION_DENIED")
	}
}

func TestAnErrorOfAProxyLeavesTheOutcomeUnknown(t *testing.T) {
	client, _ := scripted(t, nil, status.Error(codes.Aborted, "the upstream has failed"))
	_, err := client.Put(t.Context(), "k", "v")
	equal(t, Info(err).Outcome, Unknown)
}

func TestARequestThatIsTooLargeToSendHasNoEffect(t *testing.T) {
	client, _ := scripted(t, nil)
	_, err := client.Put(t.Context(), "k", string(make([]byte, 5<<20)))
	equal(t, Info(err).Outcome, NotApplied)
}

func TestClientv3RecognizesItsErrors(t *testing.T) {
	learner := rpctypes.ErrGRPCNotSupportedForLearner
	detailed := must(status.Convert(learner).WithDetails(&errdetails.ErrorInfo{Domain: "strongroom"})).Err()
	equal(t, errors.Is(detailed, learner), false)
	equal(t, errors.Is(forClientv3(detailed), learner), true)
}

func TestAWriteToEtcdIsSentOnce(t *testing.T) {
	client, ids := scripted(t, status.Error(codes.Unimplemented, "unknown service"), errLost)
	_, err := client.Put(t.Context(), "k", "v")
	equal(t, unknownOf(t, err).CanRepeat(), false)
	equal(t, slices.Equal(ids(), []string{""}), true)
}

// expiring is a context that is done after its error has been read a number of times.
type expiring struct {
	context.Context
	readsLeft int
}

func (e *expiring) Err() error {
	if e.readsLeft--; e.readsLeft < 0 {
		return context.DeadlineExceeded
	}
	return nil
}

func TestACallThatWasNeverSentFails(t *testing.T) {
	for reads := range 4 {
		wasSent := false
		err := new(Interceptor).retry(&expiring{context.Background(), reads}, func(context.Context) error {
			wasSent = true
			return nil
		}, isTransient)
		equal(t, err == nil, wasSent)
	}
}

func TestADeleteOfAllRecordsMustBeIntended(t *testing.T) {
	client, _ := scripted(t, nil)
	nested := clientv3.OpTxn(nil, nil, []clientv3.Op{clientv3.OpDelete("", clientv3.WithPrefix())})
	_, err := client.Txn(t.Context()).Then(nested).Commit()
	equal(t, status.Code(err), codes.InvalidArgument)
	must(client.Txn(WithDeleteAll(t.Context())).Then(nested).Commit())
}
