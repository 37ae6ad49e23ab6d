// SPDX-License-Identifier: Apache-2.0

// This file cancels the request ID of a write whose context is done, so that it cannot overwrite a later write
// (decision 0143).

package strongroom

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
)

// Ten wrong passwords lock a user out, so a cancellation makes few logins.
const rejectedLoginPause = 30 * time.Second

// openWrites holds back a write while an earlier one with an ended context may still take effect. It reads the
// contexts itself, because their goroutines notice only later. That also bounds the number of cancellations: a write
// that was not sent needs none.
type openWrites struct {
	mutex    sync.RWMutex
	contexts map[chan struct{}]context.Context // the channel is closed after the write, and its cancellation if any
}

// begin waits for the writes that have been canceled so far, or returns the error of ctx. Otherwise, end must follow.
func (o *openWrites) begin(ctx context.Context) (end func(), err error) {
	for _, done := range o.canceled() {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
	if ctx.Err() != nil {
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	done := make(chan struct{})
	o.mutex.Lock()
	defer o.mutex.Unlock()
	if o.contexts == nil {
		o.contexts = map[chan struct{}]context.Context{}
	}
	o.contexts[done] = ctx
	return func() {
		o.mutex.Lock()
		defer o.mutex.Unlock()
		delete(o.contexts, done)
		close(done)
	}, nil
}

func (o *openWrites) canceled() (writes []chan struct{}) {
	o.mutex.RLock()
	defer o.mutex.RUnlock()
	for done, ctx := range o.contexts {
		if ctx.Err() != nil {
			writes = append(writes, done)
		}
	}
	return writes
}

// cancel retries in the background until the cluster responds, the request ID expires, or the client is closed.
// It then calls end.
func (i *Interceptor) cancel(ctx context.Context, w write, method string, request any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options []grpc.CallOption, end func()) {
	request = proto.Clone(request.(proto.Message))
	options = slices.DeleteFunc(slices.Clone(options), reportsToCaller)
	go func() {
		defer end()
		ctx, stop := context.WithDeadline(context.WithoutCancel(ctx), w.created.Add(repeatWindow))
		defer stop()
		send := func(ctx context.Context) error {
			ctx = clientv3.WithRequireLeader(withMetadata(ctx, "strongroom-request-cancel", "true"))
			reply := new(emptypb.Empty)
			return i.cluster.attempt(ctx, reply, func(ctx context.Context) error {
				return invoke(ctx, method, request, reply, conn, options...)
			})
		}
		// It outlasts a rejected login. Otherwise, writes after a later login could overtake the canceled one.
		for pause := rejectedLoginPause; ctx.Err() == nil; pause *= 2 {
			unknown, ok := i.write(ctx, conn, send, w, true).(*OutcomeUnknownError)
			if ok && i.tokens.isRejected(unknown.Cause) {
				pause = renewalPause // a rejected identity token causes no lockout
			} else if !ok || !needsLogin(unknown.Cause) {
				return
			}
			select {
			case <-ctx.Done():
			case <-time.After(pause):
			}
		}
	}()
}

func reportsToCaller(option grpc.CallOption) bool {
	switch option.(type) {
	case grpc.PeerCallOption, grpc.HeaderCallOption, grpc.TrailerCallOption, grpc.OnFinishCallOption:
		return true
	}
	return false
}

func wasCanceled(err error) bool {
	return hasReason(err, reasonRequestCanceled)
}

// next returns the ID with which a repeat continues if w was canceled. All repeats of w derive the same one.
func (w write) next() write {
	digest := sha256.Sum256([]byte(w.id))
	w.id = hex.EncodeToString(digest[:16])
	return w
}
