// SPDX-License-Identifier: Apache-2.0

// This file queries single nodes for their generation. clientv3 cannot direct a call to one node, so each has a connection
// of its own. A probe names a cluster that does not exist. The node rejects it before it authenticates the client, so a
// probe needs no login, and creates no audit entry.

package strongroom

import (
	"context"
	"crypto/tls"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

const noCluster = "1" // real IDs are random 64-bit numbers

// prober is for one goroutine.
type prober struct {
	tls         *tls.Config       // may be nil
	options     []grpc.DialOption // the application's, which may have a dialer
	timeout     time.Duration
	connections map[string]*grpc.ClientConn // by endpoint
}

// url returns endpoint with the scheme that clientv3 uses for it.
func (p *prober) url(endpoint string) string {
	switch {
	case strings.Contains(endpoint, "://") || strings.HasPrefix(endpoint, "unix"):
		return strings.TrimSuffix(endpoint, "/")
	case p.tls != nil:
		return "https://" + endpoint
	}
	return "http://" + endpoint
}

// merge returns the configured endpoints, followed by the other listed ones that have the same scheme. A client with
// TLS must not be led to a plain address, and one behind `strongroom proxy` has no certificate.
func (p *prober) merge(configured, listed []string) []string {
	if len(configured) == 0 {
		return nil
	}
	scheme, _, _ := strings.Cut(p.url(configured[0]), "://")
	merged := slices.Clone(configured)
	for _, url := range listed {
		isKnown := slices.ContainsFunc(configured, func(endpoint string) bool { return p.url(endpoint) == url })
		if !isKnown && strings.HasPrefix(url, scheme+"://") {
			merged = append(merged, url)
		}
	}
	return merged
}

// probe returns the generation of each endpoint, or "" if it has reported none in time. It also passes each to report
// as soon as it arrives, on another goroutine.
func (p *prober) probe(ctx context.Context, endpoints []string, report func(generation string)) []string {
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(ctx, "strongroom-cluster-id", noCluster), p.timeout)
	defer cancel()
	generations := make([]string, len(endpoints))
	var probes sync.WaitGroup
	for i, endpoint := range endpoints {
		if conn := p.connect(endpoint); conn != nil {
			probes.Go(func() {
				generations[i] = generationOf(conn.Invoke(ctx, methodClusterMemberStatus, &wireMemberStatusRequest{}, &wireMemberStatusResponse{}))
				report(generations[i])
			})
		}
	}
	probes.Wait()

	// A failed connection is closed, so that the next probe does not wait for gRPC's backoff. So is one without a
	// certificate: a node has few slots for connections that have shown no credential, and logins need those.
	hasCertificate := p.tls != nil && (len(p.tls.Certificates) > 0 || p.tls.GetClientCertificate != nil)
	var kept []string
	for i, endpoint := range endpoints {
		if hasCertificate && generations[i] != "" {
			kept = append(kept, endpoint)
		}
	}
	p.retain(kept)
	return generations
}

// connect does not block. It returns nil if endpoint is not a TCP address.
func (p *prober) connect(endpoint string) *grpc.ClientConn {
	scheme, address, _ := strings.Cut(p.url(endpoint), "://")
	if p.connections[endpoint] != nil || scheme != "https" && scheme != "http" {
		return p.connections[endpoint]
	}
	transport := insecure.NewCredentials()
	if scheme == "https" {
		transport = credentials.NewTLS(p.tls)
	}
	options := append([]grpc.DialOption{grpc.WithTransportCredentials(transport)}, p.options...)
	conn, err := grpc.NewClient("passthrough:///"+address, options...)
	if err != nil {
		return nil
	}
	p.connections[endpoint] = conn
	return conn
}

// retain closes the connections to all other endpoints.
func (p *prober) retain(endpoints []string) {
	for endpoint, conn := range p.connections {
		if !slices.Contains(endpoints, endpoint) {
			conn.Close()
			delete(p.connections, endpoint)
		}
	}
}
