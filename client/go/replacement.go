// SPDX-License-Identifier: Apache-2.0

// This file binds a client to the first cluster that responds. Each later call names that cluster, and the nodes of
// any other reject it (decision 0115).
//
// Such a rejection has the node's generation, a text that begins with the ID of the store and ends with that of the
// cluster. A greater text of the same store is a successor (decision 0420). The client moves to it at once, even if the
// predecessor still serves, since the writes there will be lost. It never follows an unrelated cluster.

package strongroom

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// ErrReplaced means that the client does not follow the cluster that has replaced its own, because that is unrelated,
// or because [Interceptor.NoFollow] is set. From [Client.Changes], it can also mean that the position is invalid.
var ErrReplaced = sentinel(reasonOtherCluster, NotApplied, "strongroom: the cluster was replaced")

// errLeft ends an attempt at a predecessor. It has no ErrorInfo, so its outcome is unknown, and it is retried.
var errLeft = status.Error(codes.Unavailable, "strongroom: the cluster has a successor")

const (
	confirmReplacement = 3 * time.Second        // so that one wrong endpoint is not mistaken for it
	startWait          = 500 * time.Millisecond // of a new client, for the generations of its other endpoints
	idDigits           = 16                     // of each ID in a generation
)

// Takeover is the move of a client to a cluster that has taken over from its own, by a promotion, a restore, or a
// recovery. The IDs are those of the response headers.
type Takeover struct {
	PreviousClusterID uint64
	ClusterID         uint64
}

type binding struct {
	id           atomic.Uint64
	suspected    atomic.Pointer[time.Time] // since when only an unrelated cluster has responded
	isSuperseded atomic.Bool               // the cluster has a successor, which the client must not follow
	hasResults   atomic.Bool               // until then, even a client with noFollow moves to a successor; set with the mutex

	// These are set before the first call. An Interceptor without a Client has none of them, never learns its own
	// generation, and so follows no takeover.
	noFollow   bool
	onTakeover func(Takeover)
	members    *members

	mutex      sync.Mutex
	generation string            // empty: it is unknown
	early      map[string]string // by store, the highest generation that was reported while the client's own was unknown
	left       broadcast         // fires when the client finds a successor
}

// clusterKey has the ID of the cluster that an attempt must name, even if the client has left that.
type clusterKey struct{}

// context returns ctx for an attempt, and the ID of the cluster that it names, or 0.
func (b *binding) context(ctx context.Context) (context.Context, uint64) {
	id, isFixed := ctx.Value(clusterKey{}).(uint64)
	if !isFixed {
		id = b.id.Load()
	}
	if id != 0 {
		ctx = metadata.AppendToOutgoingContext(ctx, "strongroom-cluster-id", strconv.FormatUint(id, 10))
	}
	return ctx, id
}

// attempt sends one request to the client's cluster.
func (b *binding) attempt(ctx context.Context, reply any, send func(context.Context) error) error {
	if b.isSuperseded.Load() {
		return ErrReplaced
	}
	ctx, id := b.context(ctx)
	err := b.check(id, reply, send(ctx))
	// The login within clientv3.New must not wait, because the probes start after it.
	if err != nil || b.members == nil || !b.members.isRunning.Load() {
		return err
	}
	// Without its own generation, the client could not recognize a takeover that directly follows its first call. And
	// without those of the other endpoints, it could write to a predecessor. A read precedes the first write (newWrite).
	if b.id.Load() != 0 && b.members.probed.Err() == nil {
		select {
		case <-b.members.probed.Done():
		case <-ctx.Done():
		}
	}
	return b.accept(cmp.Or(id, clusterOf(reply)))
}

// accept records a result from the cluster id, or returns errLeft if the client has left that.
func (b *binding) accept(id uint64) error {
	if !b.hasResults.Load() {
		b.mutex.Lock() // or a client with noFollow could both move and return a result of the predecessor
		defer b.mutex.Unlock()
	}
	if b.hasLeft(id) {
		return errLeft
	}
	b.hasResults.Store(true)
	return nil
}

func isOtherCluster(err error) bool { return hasReason(err, reasonOtherCluster) }

// generationOf returns "" unless err is the rejection by another cluster.
func generationOf(err error) string { return failureOf(err).Details["generation"] }

// check takes the result of one attempt that has named the cluster id. Another cluster's rejection becomes transient,
// and that of an unrelated one later becomes ErrReplaced.
func (b *binding) check(id uint64, reply any, err error) error {
	if isOtherCluster(err) {
		b.members.alert()
		if b.observe(generationOf(err)) {
			return asUnavailable(err)
		}
		now := time.Now()
		b.suspected.CompareAndSwap(nil, &now)
		if since := b.suspected.Load(); since != nil && now.Sub(*since) >= confirmReplacement {
			return ErrReplaced
		}
		return asUnavailable(err)
	}
	if err == nil && b.hasLeft(id) { // the successor may lack the effect of this attempt
		return errLeft
	}
	if err == nil && id == 0 && b.id.CompareAndSwap(0, clusterOf(reply)) {
		b.members.alert()
	}
	if err == nil || isRejection(err) {
		b.suspected.Store(nil)
	} else {
		b.members.alert()
	}
	return err
}

func (b *binding) hasLeft(id uint64) bool {
	return id != 0 && id != b.id.Load() || b.isSuperseded.Load()
}

// observe takes the generation that a node has reported, and follows it if it is a successor. It returns whether the
// node belongs to an earlier or a later cluster of the client's store.
func (b *binding) observe(reported string) bool {
	id := clusterIn(reported)
	if id == 0 || b.members == nil {
		return false
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if store := reported[:idDigits]; b.generation == "" {
		// The probes run concurrently, so a successor can report before the client's own cluster.
		if b.early == nil {
			b.early = map[string]string{}
		}
		b.early[store] = max(b.early[store], reported)
		if id != b.id.Load() {
			return false
		}
		b.generation, reported, b.early = reported, b.early[store], nil
		id = clusterIn(reported)
		time.AfterFunc(startWait, b.members.markProbed)
	} else if id == b.id.Load() {
		b.generation = reported
	}
	if !strings.HasPrefix(reported, b.generation[:idDigits]) {
		return false
	}
	if reported > b.generation {
		b.leaveFor(id, reported)
	}
	return reported != b.generation || id == b.id.Load()
}

// leaveFor requires the mutex.
func (b *binding) leaveFor(id uint64, generation string) {
	if b.noFollow && b.hasResults.Load() {
		b.isSuperseded.Store(true)
	} else {
		takeover := Takeover{PreviousClusterID: b.id.Swap(id), ClusterID: id}
		b.generation = generation
		b.suspected.Store(nil)
		if b.onTakeover != nil {
			go b.onTakeover(takeover)
		}
	}
	b.left.fire()
}

// clusterIn returns the ID of the cluster that has the generation, or 0 if that is malformed.
func clusterIn(generation string) uint64 {
	if len(generation) < idDigits {
		return 0
	}
	id, _ := strconv.ParseUint(generation[len(generation)-idDigits:], 16, 64)
	return id
}

// asUnavailable returns err with the code after which clientv3 tries again.
func asUnavailable(err error) error {
	transient := status.Convert(err).Proto()
	transient.Code = int32(codes.Unavailable)
	return status.ErrorProto(transient)
}

// clusterOf returns 0 if reply has no header.
func clusterOf(reply any) uint64 {
	if reply, ok := reply.(interface{ GetHeader() *pb.ResponseHeader }); ok {
		return reply.GetHeader().GetClusterId()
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
	if i.cluster.isSuperseded.Load() {
		return nil, ErrReplaced
	}
	token := i.tokens.current()
	// A predecessor may still serve, and a stream would then stay there. clientv3 opens it again at the successor.
	left := i.cluster.left.next()
	bound, cancel := i.cluster.left.cancels(strict(ctx))
	bound, id := i.cluster.context(bound)
	stream, err := open(bound, description, conn, method, append(slices.Clip(options), grpc.OnFinish(func(error) { cancel() }))...)
	if err != nil {
		cancel()
		if left.Err() != nil || i.cluster.hasLeft(id) {
			return nil, errLeft
		}
		return nil, err
	}
	if i.tokens != nil {
		stream = tokenStream{stream, ctx, i.tokens, token}
	}
	return boundStream{stream, &i.cluster, id, left}, nil
}

type boundStream struct {
	grpc.ClientStream
	cluster *binding
	id      uint64 // of the cluster at which it was opened; 0: the client was not bound yet
	// left ends at the first takeover. Without it, a stream that has no id would report only its canceled context,
	// which clientv3 takes as final.
	left context.Context
}

func (s boundStream) RecvMsg(reply any) error {
	err := s.ClientStream.RecvMsg(reply)
	if s.left.Err() != nil || s.cluster.hasLeft(s.id) {
		return errLeft
	}
	if err == io.EOF {
		return err
	}
	if err = s.cluster.check(s.id, reply, err); err == nil && s.cluster.members != nil {
		err = s.cluster.accept(cmp.Or(s.id, clusterOf(reply)))
	}
	return forClientv3(err)
}
