// SPDX-License-Identifier: Apache-2.0

// Package strongroom adds Strongroom's features to etcd's Go client: writes that take effect exactly once, the end
// user in the audit log, history, erasure, indexes, and blobs. All of clientv3 remains available through [Client].
package strongroom

import (
	"cmp"
	"errors"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// Client is a clientv3.Client with more methods. Create it with [New]. It is safe for concurrent use.
type Client struct {
	*clientv3.Client

	kv clientv3.KV // the original value of Client.KV
}

// ErrWrapped means that the client's KV was replaced, for example by etcd's package namespace. History, erasure, blobs,
// and indexes cannot apply a wrapper's prefix, and would use another person's keys. Call them on a client without a
// wrapper, with complete keys.
var ErrWrapped = errors.New("strongroom: history, erasure, blobs, and indexes do not support a wrapped KV, such as a namespace")

var errNoFollow = errors.New("strongroom: NoFollow and OnTakeover are mutually exclusive")

// New creates a client with an [Interceptor]. The client discovers the members, and follows a takeover. It sets its own
// endpoints for that, so Endpoints returns only the nodes that it uses now.
//
// Unless config sets DialKeepAliveTime, it also enables keepalives, so
// that the client leaves a silent node. MaxCallSendMsgSize defaults to 4 MiB, which fits any request that a cluster
// accepts.
func New(config clientv3.Config) (*Client, error) {
	return NewWith(config, &Interceptor{})
}

// NewWith is like [New], with the settings of interceptor.
func NewWith(config clientv3.Config, interceptor *Interceptor) (*Client, error) {
	if interceptor.TokenFile != "" && interceptor.TokenProvider != nil ||
		interceptor.hasTokenSource() && cmp.Or(config.Username, config.Password, config.Token) != "" {
		return nil, errTwoCredentials
	}
	if interceptor.NoFollow && interceptor.OnTakeover != nil {
		return nil, errNoFollow
	}
	cluster := &interceptor.cluster
	cluster.noFollow, cluster.onTakeover = interceptor.NoFollow, interceptor.OnTakeover
	cluster.members = newMembers(cluster, config, interceptor.attemptTimeout())
	config.DialOptions = append(slices.Clip(config.DialOptions), grpc.WithChainUnaryInterceptor(interceptor.Unary),
		grpc.WithChainStreamInterceptor(interceptor.Stream))
	config.MaxCallSendMsgSize = cmp.Or(config.MaxCallSendMsgSize, 4<<20)
	if config.DialKeepAliveTime == 0 {
		config.DialKeepAliveTime, config.DialKeepAliveTimeout = 10*time.Second, 3*time.Second
	}
	client, err := clientv3.New(config)
	if err != nil {
		return nil, err
	}
	client.Lease = boundLease{attributedLease{client.Lease, client}, cluster}
	cluster.members.isRunning.Store(true)
	go cluster.members.probeUntilClosed(client)
	if !interceptor.OnlyEndpoints {
		go cluster.members.listUntilClosed(client)
	}
	return &Client{client, client.KV}, nil
}
