// SPDX-License-Identifier: Apache-2.0

// This file ends the renewal of leases at a takeover. The new cluster may have a lease, but lack the lock that was
// acquired with it. If the renewals continued, the package concurrency would not notice that, and two sessions could
// hold the lock.

package strongroom

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
)

type boundLease struct {
	clientv3.Lease
	cluster *binding
}

// KeepAlive closes its channel at a takeover, which is how clientv3 reports a lost lease, and so ends a session.
func (l boundLease) KeepAlive(ctx context.Context, id clientv3.LeaseID) (<-chan *clientv3.LeaseKeepAliveResponse, error) {
	ctx, cancel := l.cluster.left.cancels(ctx)
	renewals, err := l.Lease.KeepAlive(ctx, id)
	return forward(renewals, cancel), err
}

// forward returns a channel with the renewals, and calls end after the last one, even if their context never ends.
func forward(renewals <-chan *clientv3.LeaseKeepAliveResponse, end func()) <-chan *clientv3.LeaseKeepAliveResponse {
	forwarded := make(chan *clientv3.LeaseKeepAliveResponse, cap(renewals))
	go func() {
		defer end()
		defer close(forwarded)
		for renewal := range renewals {
			select {
			case forwarded <- renewal:
			default: // clientv3 also drops those that are not read
			}
		}
	}()
	return forwarded
}
