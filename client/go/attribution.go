// SPDX-License-Identifier: Apache-2.0

// This file names the end user of calls. clientv3 shares one gRPC stream among renewals, so those with an end user get
// their own. It already separates watches by their metadata.

package strongroom

import (
	"cmp"
	"context"
	"io"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// WithOnBehalfOf names the end user in the audit entries of the calls that use the context. Like the other two
// values, user replaces an earlier value, and is at most 255 bytes of UTF-8, without control characters or a space at
// either end. It also must not be empty. Otherwise the calls fail with InvalidArgument.
func WithOnBehalfOf(ctx context.Context, user string) context.Context {
	// The server would take an empty user for none. It rejects a space, in streams as well as in other calls.
	return withMetadata(withoutMetadata(ctx, endUserToken), "on-behalf-of", cmp.Or(user, " "))
}

const endUserToken = "strongroom-end-user-token"

// WithEndUserToken is like [WithOnBehalfOf], but the cluster verifies the end user's identity token, and takes the name
// from it. Each of the two replaces the other. The token is not renewed: if it is invalid or has expired, calls fail
// with the reason END_USER_REJECTED.
func WithEndUserToken(ctx context.Context, token string) context.Context {
	if token = strings.TrimSpace(token); !isToken(token) {
		token = "malformed" // the server rejects this, in streams as well as in other calls
	}
	return withMetadata(withoutMetadata(ctx, "on-behalf-of", "on-behalf-of-bin"), endUserToken, token)
}

// WithPurpose records why the calls are made, such as "direct-care".
func WithPurpose(ctx context.Context, text string) context.Context {
	return withMetadata(ctx, "purpose", text)
}

// WithCorrelationID links the audit entries to the application's own logs, for example by a W3C traceparent.
func WithCorrelationID(ctx context.Context, id string) context.Context {
	return withMetadata(ctx, "correlation-id", id)
}

// NewSession is like concurrency.NewSession, for the end user of ctx. The package concurrency makes some calls without
// the caller's context, for example to leave the queue after a canceled Lock; in this session, they name that user.
// The end of ctx interrupts NewSession, but does not end the session: close it.
func (c *Client) NewSession(ctx context.Context, ttlSeconds int) (*concurrency.Session, error) {
	lease, err := c.Grant(idempotent(ctx), int64(ttlSeconds)) // an unused lease expires
	if err != nil {
		return nil, err
	}
	view := clientv3.NewCtxClient(context.WithoutCancel(ctx))
	view.KV, view.Lease, view.Watcher = c.KV, c.Lease, c.Watcher
	view.Cluster, view.Auth, view.Maintenance = c.Cluster, c.Auth, c.Maintenance
	return concurrency.NewSession(view, concurrency.WithLease(lease.ID), concurrency.WithTTL(ttlSeconds))
}

func withMetadata(ctx context.Context, name, value string) context.Context {
	md, ok := metadata.FromOutgoingContext(ctx) // a copy
	if !ok {
		md = metadata.MD{}
	}
	md.Delete(name)
	md.Delete(name + "-bin")
	if strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r > '~' }) || strings.TrimSpace(value) != value {
		name += "-bin" // gRPC sends it in base64
	}
	md.Set(name, value)
	return metadata.NewOutgoingContext(ctx, md)
}

func withoutMetadata(ctx context.Context, names ...string) context.Context {
	md, ok := metadata.FromOutgoingContext(ctx) // a copy
	if !ok {
		return ctx
	}
	for _, name := range names {
		md.Delete(name)
	}
	return metadata.NewOutgoingContext(ctx, md)
}

// attributionOf returns pairs of names and values.
func attributionOf(ctx context.Context) (pairs []string) {
	md, _ := metadata.FromOutgoingContext(ctx)
	for name, values := range md {
		switch strings.TrimSuffix(name, "-bin") {
		case "on-behalf-of", "purpose", "correlation-id", "traceparent":
			for _, value := range values {
				pairs = append(pairs, name, value)
			}
		}
	}
	return pairs
}

// closeAfter closes stream when ctx ends or client is closed.
func closeAfter(ctx context.Context, client *clientv3.Client, stream io.Closer) {
	stop := context.AfterFunc(client.Ctx(), func() { stream.Close() })
	context.AfterFunc(ctx, func() {
		if stop() {
			stream.Close()
		}
	})
}

type attributedLease struct {
	clientv3.Lease
	client *clientv3.Client
}

func (l attributedLease) KeepAlive(ctx context.Context, id clientv3.LeaseID) (<-chan *clientv3.LeaseKeepAliveResponse, error) {
	pairs := attributionOf(ctx)
	if pairs == nil {
		return l.Lease.KeepAlive(ctx, id)
	}
	lease := clientv3.NewLeaseFromLeaseClient(attributedRenewals{clientv3.RetryLeaseClient(l.client), pairs}, l.client, firstRenewalTimeout)
	ctx, cancel := context.WithCancel(ctx)
	closeAfter(ctx, l.client, lease)
	renewals, err := lease.KeepAlive(ctx, id)
	return forward(renewals, cancel), err // which ends the stream with the lease
}

const firstRenewalTimeout = 5 * time.Second // clientv3's default

type attributedRenewals struct {
	pb.LeaseClient
	pairs []string
}

func (r attributedRenewals) LeaseKeepAlive(ctx context.Context, options ...grpc.CallOption) (pb.Lease_LeaseKeepAliveClient, error) {
	return r.LeaseClient.LeaseKeepAlive(metadata.AppendToOutgoingContext(ctx, r.pairs...), options...)
}
