// SPDX-License-Identifier: Apache-2.0

// This file keeps a client's identity token current. One renewal runs at a time, and only a call without a usable token
// waits for it. A failed renewal keeps the last token, even an expired one: the cluster accepts that during an outage of
// its issuer.

package strongroom

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	tokenBytesMax       = 16 << 10
	renewalPause        = time.Second
	renewalTimeout      = 30 * time.Second
	renewalPollInterval = time.Minute // for a file, and for a token without an expiry
	renewalIntervalMax  = 24 * time.Hour
)

type tokenSource struct {
	file     string
	provider func(context.Context) (string, error)
	wanted   chan struct{} // has an element while a renewal is requested
	// The token with which rejected streams are reopened, until one of them gets a response.
	untested atomic.Pointer[string]

	mutex   sync.Mutex
	token   string        // empty until the first success
	problem error         // of the last renewal
	renewed chan struct{} // closed and replaced at the end of each renewal
}

// isToken reports whether text is safe to send. A huge header would break the connection that other calls share.
func isToken(text string) bool {
	return text != "" && len(text) <= tokenBytesMax && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

// run renews the token until ctx ends.
func (s *tokenSource) run(ctx context.Context) {
	for ctx.Err() == nil {
		s.publish(s.fetch(ctx))
		due := time.After(s.interval())
		select {
		case <-ctx.Done():
		case <-time.After(renewalPause):
		}
		select {
		case <-ctx.Done():
		case <-due:
		case <-s.wanted:
		}
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.problem = errors.New("the client is closed")
	close(s.renewed)
}

// fetch quotes neither the path nor the provider's error, because either may contain a secret.
func (s *tokenSource) fetch(ctx context.Context) (token string, err error) {
	ctx, cancel := context.WithTimeout(ctx, renewalTimeout)
	defer cancel()
	if s.provider == nil {
		data, err := os.ReadFile(s.file)
		if err != nil {
			return "", fmt.Errorf("TokenFile: %v", errors.Unwrap(err))
		}
		token = string(data)
	} else if token, err = s.provider(ctx); err != nil {
		return "", fmt.Errorf("TokenProvider has failed (%T)", err)
	}
	if token = strings.TrimSpace(token); !isToken(token) {
		return "", fmt.Errorf("a token must have 1 to %d visible ASCII characters", tokenBytesMax)
	}
	return token, nil
}

func (s *tokenSource) publish(token string, problem error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.problem = problem; problem == nil {
		s.token = token
	}
	select {
	case <-s.wanted: // this renewal has served the request
	default:
	}
	close(s.renewed)
	s.renewed = make(chan struct{})
}

// interval returns two thirds of the token's remaining lifetime.
func (s *tokenSource) interval() time.Duration {
	_, rest, _ := strings.Cut(s.current(), ".")
	encoded, _, _ := strings.Cut(rest, ".")
	var claims struct{ Exp *float64 }
	payload, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Exp == nil {
		return renewalPollInterval
	}
	limit := renewalIntervalMax
	if s.provider == nil {
		limit = renewalPollInterval
	}
	leftMs := max(*claims.Exp*1000-float64(time.Now().UnixMilli()), 0)
	return time.Duration(min(leftMs*2/3, float64(limit.Milliseconds()))) * time.Millisecond
}

// current returns "" for a nil source.
func (s *tokenSource) current() string {
	if s == nil {
		return ""
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.token
}

// request schedules a renewal, and returns a channel that is closed after it. It returns nil if old is already replaced.
func (s *tokenSource) request(old string) <-chan struct{} {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.token != old {
		return nil
	}
	select {
	case s.wanted <- struct{}{}:
	default:
	}
	return s.renewed
}

// replace reports whether the source has another token than old, after at most one renewal.
func (s *tokenSource) replace(ctx context.Context, old string) bool {
	if renewed := s.request(old); renewed != nil {
		select {
		case <-ctx.Done():
		case <-renewed:
		}
	}
	return s.current() != old
}

// awaitFirst returns nil once the source has a token.
func (s *tokenSource) awaitFirst(ctx context.Context) error {
	if s.replace(ctx, "") {
		return nil
	} else if ctx.Err() != nil {
		return status.FromContextError(ctx.Err()).Err()
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return status.Errorf(codes.Unauthenticated, "strongroom: cannot get an identity token: %v", s.problem)
}

// GetRequestMetadata implements credentials.PerRPCCredentials. gRPC calls it only once it has a connection, so the token
// does not age while a call waits for one.
func (s *tokenSource) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"token": s.current()}, nil
}

// RequireTransportSecurity is false, as for clientv3's own tokens, because a local proxy may provide the TLS.
func (s *tokenSource) RequireTransportSecurity() bool { return false }
