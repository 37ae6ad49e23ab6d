// SPDX-License-Identifier: Apache-2.0

// Package strongroom adds Strongroom's features to etcd's Go client: writes that take effect exactly once, the end
// user in the audit log, history, erasure, indexes, and blobs. All of clientv3 remains available through [Client].
package strongroom

import (
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// Client is a clientv3.Client with more methods. It is safe for concurrent use.
type Client struct {
	*clientv3.Client
}

// New creates a client with an [Interceptor]. Unless config sets DialKeepAliveTime, it also enables keepalives, so
// that the client leaves a silent node.
func New(config clientv3.Config) (*Client, error) {
	return NewWith(config, &Interceptor{})
}

// NewWith is like [New], with the settings of interceptor.
func NewWith(config clientv3.Config, interceptor *Interceptor) (*Client, error) {
	config.DialOptions = append(slices.Clip(config.DialOptions), grpc.WithChainUnaryInterceptor(interceptor.Unary))
	if config.DialKeepAliveTime == 0 {
		config.DialKeepAliveTime, config.DialKeepAliveTimeout = 10*time.Second, 3*time.Second
	}
	client, err := clientv3.New(config)
	if err != nil {
		return nil, err
	}
	return &Client{client}, nil
}

// Watch is clientv3's Watch, except that a watch with an end user gets its own gRPC stream. clientv3 shares a stream
// among watches, which would all be audited with the metadata of the first.
func (c *Client) Watch(ctx context.Context, key string, options ...clientv3.OpOption) clientv3.WatchChan {
	md, _ := metadata.FromOutgoingContext(ctx)
	if len(md[onBehalfOf])+len(md[purpose])+len(md[correlationID])+len(md["traceparent"]) == 0 {
		return c.Client.Watch(ctx, key, options...)
	}
	watcher := clientv3.NewWatcher(c.Client)
	stop := context.AfterFunc(c.Ctx(), func() { watcher.Close() })
	context.AfterFunc(ctx, func() {
		stop()
		watcher.Close()
	})
	return watcher.Watch(ctx, key, options...)
}

const (
	onBehalfOf    = "on-behalf-of"
	purpose       = "purpose"
	correlationID = "correlation-id"
)

// WithOnBehalfOf names the end user in the audit entries of the calls that use the context. Like the other two
// values, user is at most 255 printable ASCII characters, and replaces an earlier value.
func WithOnBehalfOf(ctx context.Context, user string) context.Context {
	return withMetadata(ctx, onBehalfOf, user)
}

// WithPurpose records why the calls are made, such as "direct-care".
func WithPurpose(ctx context.Context, text string) context.Context {
	return withMetadata(ctx, purpose, text)
}

// WithCorrelationID links the audit entries to the application's own logs, for example by a W3C traceparent.
func WithCorrelationID(ctx context.Context, id string) context.Context {
	return withMetadata(ctx, correlationID, id)
}

func withMetadata(ctx context.Context, name, value string) context.Context {
	md, ok := metadata.FromOutgoingContext(ctx) // a copy
	if !ok {
		md = metadata.MD{}
	}
	md.Set(name, value)
	return metadata.NewOutgoingContext(ctx, md)
}
