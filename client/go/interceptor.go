// SPDX-License-Identifier: Apache-2.0

// This file gives each write a request ID, and retries it as docs/reference/errors.md describes (decision 0115).

package strongroom

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	mathrand "math/rand/v2"
	"slices"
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

// The cluster keeps request IDs for ten minutes. The margin covers the time in transit.
const repeatWindow = 9 * time.Minute

// ErrResponseLost means that a write took effect once, but its response is not available. It was too large for the
// cluster to keep, or a purge or an erasure has withheld it.
var ErrResponseLost = sentinel(reasonResultNotStored, Applied, "strongroom: the write took effect, but its response was not kept")

// OutcomeUnknownError means that a write may have taken effect, or still may. Resolve it with [Repeat]. After any
// other error but [ErrResponseLost], the write had no effect.
type OutcomeUnknownError struct {
	// Cause is the error of the last attempt. Unwrap hides it, or clientv3 might send the write again as a new one.
	Cause    error
	write    write
	ctxError error
}

func (e *OutcomeUnknownError) Error() string {
	return "strongroom: the outcome of the write is unknown: " + e.Cause.Error()
}

// Unwrap returns the context's error, if that ended the call.
func (e *OutcomeUnknownError) Unwrap() error { return e.ctxError }

// CanRepeat reports whether the cluster still recognizes the write. If not, only a read reveals the outcome.
func (e *OutcomeUnknownError) CanRepeat() bool { return e.write.isRecognized() }

// Repeat returns a context for making the same call again. That returns the original response, or the write takes
// effect now. Use the context for that one call only. After a takeover, only a write of records, leases, locks, or
// blobs can be repeated. The outcome of any other stays unknown.
func Repeat(ctx context.Context, unknown *OutcomeUnknownError) context.Context {
	return context.WithValue(ctx, repeatKey{}, unknown)
}

type repeatKey struct{}
type idempotentKey struct{}

// idempotent marks writes that are harmless to apply twice, and need no request ID.
func idempotent(ctx context.Context) context.Context {
	return context.WithValue(ctx, idempotentKey{}, true)
}

type write struct {
	id      string // empty: the server does not support request IDs
	created time.Time

	staysInCluster bool   // once it may have taken effect, no other cluster may get it
	cluster        uint64 // with staysInCluster, the one that its attempts name
	isLeftBehind   bool   // the client uses another cluster
}

var errLeftBehind = errors.New("the write was sent to another cluster, and this one may have its effect without its request ID; " +
	"check the state before you make the call again")

// The monotonic clock stops while the machine is suspended, and the wall clock can jump backward, so both count.
func (w write) isRecognized() bool {
	return w.id != "" && !w.isLeftBehind && time.Since(w.created) < repeatWindow && time.Since(w.created.Round(0)) < repeatWindow
}

// Interceptor retries writes on any node until their context ends, and each takes effect once. It does not retry on
// etcd, which does not support request IDs. An Interceptor serves one client. Add
// it with grpc.WithChainUnaryInterceptor and grpc.WithChainStreamInterceptor, or use [New].
type Interceptor struct {
	// AttemptTimeout limits the first attempt, and doubles for each that times out. The default is 2 seconds.
	AttemptTimeout time.Duration
	// TokenFile is the path of a file with the client's identity token. It is read again before the token expires, and
	// at least every minute. All of its tokens must be for one account, or a retry could take effect twice.
	TokenFile string
	// TokenProvider returns such a token, instead of TokenFile. One call runs at a time, in the background. It must
	// return when ctx ends, which is after 30 seconds. After an error, the client keeps its last token.
	TokenProvider func(ctx context.Context) (string, error)

	// The next three apply only with [NewWith]. An Interceptor alone neither discovers members nor follows a takeover.

	// OnlyEndpoints uses only the configured endpoints, and not the addresses that the members advertise. Set it behind
	// a proxy or a load balancer.
	OnlyEndpoints bool
	// OnTakeover runs on a new goroutine each time that the client has followed a promotion, a restore, or a recovery.
	// The new cluster may lack the last writes, so drop your caches. Calls do not wait for it.
	OnTakeover func(Takeover)
	// NoFollow never follows a takeover. Calls fail with [ErrReplaced] instead, unless the client has had no result yet.
	NoFollow bool

	startTokens sync.Once
	tokens      *tokenSource // nil without TokenFile and TokenProvider

	server  atomic.Int32
	cluster binding
	writes  openWrites
}

const (
	serverUnknown = iota
	serverStrongroom
	serverEtcd
)

// Unary is a grpc.UnaryClientInterceptor.
func (i *Interceptor) Unary(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	options, err := i.withToken(ctx, conn, options)
	if earlier, isRepeat := ctx.Value(repeatKey{}).(*OutcomeUnknownError); err != nil && isRepeat {
		return &OutcomeUnknownError{err, earlier.write, ctx.Err()}
	} else if err != nil {
		return err
	}
	return forClientv3(i.tokens.final(i.unary(strict(ctx), method, request, reply, conn, invoke, options)))
}

// strict selects the server's strict mode, in which etcd's own errors have reasons too.
func strict(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "strongroom-strict", "true")
}

func (i *Interceptor) unary(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options []grpc.CallOption) error {
	if deletesAll(request) && ctx.Value(deleteAllKey{}) == nil {
		return errDeletesAll
	}
	if err := setBlobSources(request); err != nil {
		return err
	}
	send := func(ctx context.Context) error {
		return i.cluster.attempt(ctx, reply, func(ctx context.Context) error {
			return invoke(ctx, method, request, reply, conn, options...)
		})
	}
	if method == methodHistoryRevisionAt || method == methodHistoryList || method == methodErasureQuery ||
		method == methodHistoryChanges || method == methodIndexFind || ctx.Value(idempotentKey{}) != nil {
		return i.retry(ctx, send, isTransient)
	}
	// These calls may take long, so an attempt has no timeout of its own.
	if isRead(request) {
		return i.retry(ctx, func(context.Context) error { return i.cluster.members.read(ctx, send) }, func(err error) bool {
			return isOtherCluster(err) || err == errDropped || err == errLeft || wasCutShort(err)
		})
	}
	if !isWrite(method, request) {
		return i.retry(ctx, func(context.Context) error { return send(ctx) }, isOtherCluster)
	}
	earlier, isRepeat := ctx.Value(repeatKey{}).(*OutcomeUnknownError)
	end, err := i.writes.begin(ctx)
	if err != nil && isRepeat {
		return &OutcomeUnknownError{earlier.Cause, earlier.write, ctx.Err()}
	} else if err != nil {
		return err
	}
	defer func() { end() }()
	var w write
	if isRepeat && !earlier.CanRepeat() {
		return &OutcomeUnknownError{earlier.Cause, earlier.write, ctx.Err()}
	} else if isRepeat {
		w = earlier.write
		// A new client must first find its cluster, or it could not compare that with the write's.
		if w.cluster != 0 && i.cluster.id.Load() == 0 {
			if err := i.probe(ctx, conn); err != nil {
				return &OutcomeUnknownError{err, w, ctx.Err()}
			}
		}
	} else if w, err = i.newWrite(ctx, conn); err != nil {
		return err
	}
	w.staysInCluster = !mayContinueAfterTakeover(request)
	err = i.write(ctx, conn, send, w, isRepeat)
	for isRepeat && wasCanceled(err) {
		w = w.next()
		err = i.write(ctx, conn, send, w, true)
	}
	if unknown, ok := err.(*OutcomeUnknownError); ok && ctx.Err() != nil && unknown.CanRepeat() {
		i.cancel(ctx, unknown.write, method, request, conn, invoke, options, end)
		end = func() {}
	}
	return err
}

func (i *Interceptor) newWrite(ctx context.Context, conn *grpc.ClientConn) (write, error) {
	if i.server.Load() == serverUnknown {
		if err := i.probe(ctx, conn); err != nil {
			return write{}, err
		}
	}
	if i.server.Load() == serverEtcd {
		return write{}, nil
	}
	var id [16]byte
	rand.Read(id[:])
	return write{id: hex.EncodeToString(id[:]), created: time.Now()}, nil
}

// probe finds out whether the server is Strongroom. The call passes through clientv3's interceptor, which logs in
// again if the token has expired.
func (i *Interceptor) probe(ctx context.Context, conn *grpc.ClientConn) error {
	_, err := call[wireRevisionAtResponse](withoutMetadata(ctx, endUserToken), conn, methodHistoryRevisionAt, &wireRevisionAtRequest{TimeMs: 1 << 62})
	switch status.Code(err) {
	case codes.OK:
		i.server.Store(serverStrongroom)
	case codes.Unimplemented:
		i.server.Store(serverEtcd)
	default:
		return err
	}
	return nil
}

func (i *Interceptor) write(ctx context.Context, conn *grpc.ClientConn, send func(context.Context) error, w write,
	isUnknown bool) error {
	if w.id == "" {
		err := send(ctx)
		if err != nil && !isRejection(err) {
			return &OutcomeUnknownError{err, w, ctx.Err()}
		}
		return err
	}
	err := i.retry(withMetadata(ctx, "strongroom-request-id", w.id), func(attempt context.Context) error {
		if isUnknown && !w.isRecognized() {
			return errors.New("the cluster may have discarded the request ID")
		}
		if w.staysInCluster {
			if current := i.cluster.id.Load(); !isUnknown {
				w.cluster = current
			} else if current != w.cluster {
				w.isLeftBehind = true
				return errLeftBehind
			}
			// The client may move before the attempt is sent. The new cluster then rejects it.
			attempt = context.WithValue(attempt, clusterKey{}, w.cluster)
		}
		attempt, cancel := context.WithDeadline(attempt, w.created.Add(repeatWindow))
		defer cancel()
		err := send(attempt)
		isUnknown = !failureOf(err).isSettled && (isUnknown || !hadNoEffect(err))
		return err
	}, func(err error) bool {
		// If an earlier attempt may have arrived, clientv3 must not handle an expired token: it would get a new ID.
		return isTransient(err) || isUnknown && needsLogin(err) && i.probe(ctx, conn) == nil
	})
	switch {
	case failureOf(err).Outcome == Applied:
		return ErrResponseLost
	case !isUnknown && hasReason(err, reasonIndexDuplicate):
		return asKind(err, ErrDuplicate)
	case err == nil || !isUnknown:
		return blobError(err)
	default:
		return &OutcomeUnknownError{err, w, ctx.Err()}
	}
}

func (i *Interceptor) attemptTimeout() time.Duration { return cmp.Or(i.AttemptTimeout, 2*time.Second) }

// retry returns the error of the last attempt, or the context's if there was none.
func (i *Interceptor) retry(ctx context.Context, send func(context.Context) error, again func(error) bool) error {
	timeout := i.attemptTimeout()
	// The first attempt depends on this check alone. If the loop checked again, a context that ended in between
	// would leave neither an attempt nor an error, and the call would succeed without having been sent.
	if err := ctx.Err(); err != nil {
		return status.FromContextError(err).Err()
	}
	wasRejected := false
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, 500*time.Millisecond) {
		token := i.tokens.current()
		attempt, cancel := context.WithTimeout(ctx, timeout)
		err := send(attempt)
		if attempt.Err() != nil {
			timeout = min(2*timeout, time.Minute)
		}
		cancel()
		if i.tokens.isRejected(err) {
			if wasRejected || !i.tokens.replace(ctx, token) {
				return err
			}
			wasRejected = true
		} else if err == nil || !again(err) {
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause/2 + mathrand.N(pause/2)):
		}
		if ctx.Err() != nil {
			return err
		}
	}
}

// needsLogin reports whether clientv3 responds to err by logging in again.
func needsLogin(err error) bool {
	return hasReason(err, reasonInvalidToken, reasonAuthRevisionOld, reasonUserEmpty)
}

// isTransient reports whether the same request may succeed later or on another node. That excludes a stale token,
// because each further attempt would carry the same one.
func isTransient(err error) bool {
	if stated := failureOf(err); stated.Reason != "" {
		return stated.isTransient && !needsLogin(err) || isOtherCluster(err)
	}
	// gRPC returns Canceled once the client is closed, so that is not transient.
	return status.Code(err) == codes.Unavailable || status.Code(err) == codes.DeadlineExceeded || wasCutShort(err)
}

// wasCutShort reports whether a response ended without a status, as when a load balancer loses its node. Only the text
// distinguishes that from gRPC's other internal errors, such as a request that it cannot encode, which no retry helps.
func wasCutShort(err error) bool {
	text := status.Convert(err).Message()
	return status.Code(err) == codes.Internal &&
		(strings.HasPrefix(text, "server closed the stream without") || strings.HasPrefix(text, "stream terminated by RST_STREAM"))
}

// hadNoEffect reports whether an attempt at Strongroom is certain to have had none. A code does not show that, because
// a proxy may return it after forwarding the request.
func hadNoEffect(err error) bool {
	// gRPC's own limits on requests and on responses differ only in their text.
	text := status.Convert(err).Message()
	wasNotSent := status.Code(err) == codes.ResourceExhausted && strings.HasPrefix(text, "trying to send message larger than max") ||
		status.Code(err) == codes.Internal && strings.HasPrefix(text, "grpc: error while marshaling") // such as a reason that is not UTF-8
	return failureOf(err).Outcome == NotApplied || err == ErrReplaced || wasNotSent
}

// isRejection reports whether the code is one with which a server rejects a request. etcd states no more than that.
func isRejection(err error) bool {
	switch status.Code(err) {
	case codes.InvalidArgument, codes.OutOfRange, codes.NotFound, codes.FailedPrecondition, codes.Aborted,
		codes.PermissionDenied, codes.Unauthenticated, codes.Unimplemented, codes.DataLoss:
		return true
	case codes.ResourceExhausted: // unless it is the client's limit on the size of responses
		return !strings.Contains(status.Convert(err).Message(), "received message larger than max")
	}
	return err == ErrReplaced
}

// isRead reports whether request is one of etcd's that are harmless to send again.
func isRead(request any) bool {
	switch request := request.(type) {
	case *pb.RangeRequest, *pb.LeaseTimeToLiveRequest, *pb.AuthenticateRequest:
		return true
	case *pb.TxnRequest:
		return !txnWrites(request)
	}
	return false
}

func isWrite(method string, request any) bool {
	switch request := request.(type) {
	case *pb.PutRequest, *pb.DeleteRangeRequest, *pb.LeaseGrantRequest, *pb.LeaseRevokeRequest,
		*pb.AuthUserAddRequest, *pb.AuthUserDeleteRequest, *pb.AuthUserChangePasswordRequest,
		*pb.AuthUserGrantRoleRequest, *pb.AuthUserRevokeRoleRequest, *pb.AuthRoleAddRequest, *pb.AuthRoleDeleteRequest,
		*pb.AuthRoleGrantPermissionRequest, *pb.AuthRoleRevokePermissionRequest:
		return true
	case *pb.TxnRequest:
		return txnWrites(request)
	}
	return method == methodErasureErase || method == methodErasureCancel || method == methodPolicyHold ||
		method == methodPolicyReleaseHold || method == methodPolicySetRetention
}

// mayContinueAfterTakeover reports whether a takeover keeps the effect of a write only together with its request ID.
// It merges other changes from the backups without their IDs, so a retry at the new cluster would apply those twice
// (decision 0420). Locks and the publication of a blob use these requests too.
func mayContinueAfterTakeover(request any) bool {
	switch request.(type) {
	case *pb.PutRequest, *pb.DeleteRangeRequest, *pb.TxnRequest, *pb.LeaseGrantRequest, *pb.LeaseRevokeRequest:
		return true
	}
	return false
}

func txnWrites(txn *pb.TxnRequest) bool {
	writes := func(op *pb.RequestOp) bool {
		if nested := op.GetRequestTxn(); nested != nil {
			return txnWrites(nested)
		}
		return op.GetRequestRange() == nil
	}
	return slices.ContainsFunc(txn.Success, writes) || slices.ContainsFunc(txn.Failure, writes)
}
