// SPDX-License-Identifier: Apache-2.0

// This file keeps clientv3's endpoints current. gRPC spreads the calls over all of them, so they must be only the nodes
// that can serve. Two goroutines run until the client is closed:
//
//  1. One lists the members, so that the client still finds its cluster after all of its endpoints were replaced.
//  2. The other probes each node, and gives clientv3 those that respond for the client's cluster. That removes a frozen
//     node, and reveals a successor at a standby, to which no call goes.
//
// They are separate, because the first one waits for as long as the old cluster is down.

package strongroom

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	probeInterval  = 5 * time.Second
	probePause     = 250 * time.Millisecond // while calls fail or are slow
	slowRead       = 500 * time.Millisecond // a read that takes this long causes probes
	rejectedPause  = time.Minute            // doubled with each rejection
	rejectedPauses = 16 * time.Minute       // the limit of that doubling
	membersMax     = 64
)

type members struct {
	cluster *binding
	prober  prober
	alerts  chan struct{}
	dropped broadcast // fires when a node that had calls is removed from the endpoints

	// probed ends with the client's first probes, or startWait after one of them has revealed its own generation.
	probed     context.Context
	markProbed context.CancelFunc
	isRunning  atomic.Bool

	mutex  sync.Mutex
	voters map[string]bool // by the URL of each member that has been listed

	// Only the goroutine of the probes uses these.
	configured []string
	current    []string // the endpoints that clientv3 got last
	responding []string
}

func newMembers(cluster *binding, config clientv3.Config, probeTimeout time.Duration) *members {
	m := &members{cluster: cluster, alerts: make(chan struct{}, 1)}
	m.prober = prober{tls: config.TLS, options: config.DialOptions, timeout: probeTimeout, connections: map[string]*grpc.ClientConn{}}
	m.probed, m.markProbed = context.WithCancel(context.Background())
	return m
}

// alert requests probes soon. It does nothing for a nil receiver.
func (m *members) alert() {
	if m != nil {
		select {
		case m.alerts <- struct{}{}:
		default:
		}
	}
}

// read sends a request that is harmless to repeat, and interrupts it with errDropped if it is slow while a node is
// dropped. gRPC does not reveal which node has it. A timeout would instead also interrupt each large read.
func (m *members) read(ctx context.Context, send func(context.Context) error) error {
	if m == nil {
		return send(ctx)
	}
	dropped := m.dropped.next()
	attempt, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.AfterFunc(slowRead, func() {
		m.alert()
		select {
		case <-dropped.Done():
			cancel()
		case <-attempt.Done():
		}
	})
	defer timer.Stop()
	err := send(attempt)
	if status.Code(err) == codes.Canceled && attempt.Err() != nil && ctx.Err() == nil {
		return errDropped
	}
	return err
}

var errDropped = status.Error(codes.Unavailable, "strongroom: a node has stopped responding")

// pause returns false if ctx is done first. It returns early if wake, which may be nil, has a value.
func pause(ctx context.Context, duration time.Duration, wake <-chan struct{}) bool {
	select {
	case <-ctx.Done():
	case <-wake:
	case <-time.After(duration):
	}
	return ctx.Err() == nil
}

// ---- The list of members ----

func (m *members) listUntilClosed(client *clientv3.Client) {
	for wait, rejected := probePause, rejectedPause; pause(client.Ctx(), wait, nil); {
		if m.cluster.id.Load() == 0 {
			continue // the application's first call chooses the cluster
		}
		switch err := m.list(client); {
		case status.Code(err) == codes.Unimplemented: // the server is etcd
			return
		case err != nil && isRejection(err):
			// Each rejection is an audit entry, and ten wrong passwords lock the user out.
			wait, rejected = rejected, min(2*rejected, rejectedPauses)
		default:
			wait, rejected = probeInterval, rejectedPause
		}
	}
}

func (m *members) list(client *clientv3.Client) error {
	ctx, cancel := context.WithTimeout(idempotent(client.Ctx()), probeInterval)
	defer cancel()
	response, err := call[wireMemberStatusResponse](ctx, client.ActiveConnection(), methodClusterMemberStatus, &wireMemberStatusRequest{})
	if err != nil {
		return err
	}
	listed, isCurrent := map[string]bool{}, false
	for _, member := range response.Members {
		isVoter := member.Role == wireRole_VOTER
		isCurrent = isCurrent || isVoter && member.Id == response.Header.GetMemberId() && response.Leader != 0
		for _, url := range member.ClientUrls {
			listed[url] = isVoter
		}
	}
	m.record(listed, isCurrent)
	return nil
}

// The list of a standby or a node without a leader may be stale, so it can add members but not remove them.
func (m *members) record(listed map[string]bool, isCurrent bool) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	next := map[string]bool{}
	if !isCurrent {
		maps.Copy(next, m.voters)
	}
	for url, isVoter := range listed {
		if len(next) < membersMax {
			next[url] = next[url] || isVoter
		}
	}
	if !maps.Equal(next, m.voters) {
		m.voters = next
		m.alert()
	}
}

// ---- Probes ----

func (m *members) probeUntilClosed(client *clientv3.Client) {
	defer m.markProbed()
	defer m.prober.retain(nil)
	for pause(client.Ctx(), probeInterval, m.alerts) {
		// The application, or clientv3's AutoSyncInterval, may have set other endpoints.
		if endpoints := client.Endpoints(); !slices.Equal(endpoints, m.current) {
			m.configured, m.current = endpoints, endpoints
		}
		if m.cluster.id.Load() != 0 {
			m.probeAll(client)
			m.markProbed()
			pause(client.Ctx(), probePause, nil)
		}
	}
}

func (m *members) probeAll(client *clientv3.Client) {
	m.mutex.Lock()
	voters := m.voters // record replaces the map, and never changes it
	m.mutex.Unlock()
	endpoints := m.prober.merge(m.configured, slices.Sorted(maps.Keys(voters)))
	generations := m.prober.probe(client.Ctx(), endpoints, func(generation string) { m.cluster.observe(generation) })

	var own, preferred []string
	for i, endpoint := range endpoints {
		if clusterIn(generations[i]) == m.cluster.id.Load() {
			own = append(own, endpoint)
			if voters[endpoint] || slices.Contains(m.configured, endpoint) {
				preferred = append(preferred, endpoint)
			}
		}
	}
	if len(preferred) == 0 { // after a promotion, the list still has the new voters as standbys
		preferred = own
	}
	// Without a response, or with nodes that report no generation, the endpoints stay as they are.
	if len(preferred) > 0 {
		m.use(client, preferred)
	}
	// After a long outage, gRPC would wait for up to two minutes before it connects to a node that is back.
	if !containsAll(m.responding, own) {
		client.ActiveConnection().ResetConnectBackoff()
	}
	m.responding = own
}

func (m *members) use(client *clientv3.Client, endpoints []string) {
	// Endpoints that the application has set during the probes take precedence, and are probed next.
	if slices.Equal(endpoints, m.current) || !slices.Equal(client.Endpoints(), m.current) {
		return
	}
	client.SetEndpoints(endpoints...)
	if !containsAll(endpoints, m.current) {
		m.dropped.fire()
	}
	m.current = endpoints
}

func containsAll(all, some []string) bool {
	return !slices.ContainsFunc(some, func(one string) bool { return !slices.Contains(all, one) })
}
