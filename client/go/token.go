// SPDX-License-Identifier: Apache-2.0

// This file adds the identity token to calls and streams. After a rejection, each gets one more try with another token.

package strongroom

import (
	"context"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
)

var errTwoCredentials = status.Error(codes.InvalidArgument,
	"strongroom: TokenFile, TokenProvider, and the Username, Password, or Token of clientv3 are mutually exclusive")

func (i *Interceptor) hasTokenSource() bool { return i.TokenFile != "" || i.TokenProvider != nil }

// withToken returns the options of a call. The first call starts the renewals, which end when conn is closed.
func (i *Interceptor) withToken(ctx context.Context, conn *grpc.ClientConn, options []grpc.CallOption) ([]grpc.CallOption, error) {
	if !i.hasTokenSource() {
		return options, nil
	} else if i.TokenFile != "" && i.TokenProvider != nil {
		return nil, errTwoCredentials
	}
	i.startTokens.Do(func() {
		i.tokens = &tokenSource{file: i.TokenFile, provider: i.TokenProvider, wanted: make(chan struct{}, 1), renewed: make(chan struct{})}
		go i.tokens.run(untilClosed(conn))
	})
	return append(slices.Clip(options), grpc.PerRPCCredentials(i.tokens)), i.tokens.awaitFirst(ctx)
}

func untilClosed(conn *grpc.ClientConn) context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		for state := conn.GetState(); state != connectivity.Shutdown; state = conn.GetState() {
			conn.WaitForStateChange(ctx, state)
		}
	}()
	return ctx
}

// isRejected reports whether another token may resolve err. It is false for a nil source.
func (s *tokenSource) isRejected(err error) bool {
	return s != nil && hasReason(err, reasonTokenExpired, reasonTokenRejected, reasonInvalidToken, reasonLogInAgain)
}

// final changes the text of etcd's own error for a token, after which clientv3 would repeat the call a hundred times.
func (s *tokenSource) final(err error) error {
	if s == nil || !hasReason(err, reasonInvalidToken) {
		return err
	}
	changed := status.Convert(err).Proto()
	changed.Message = "strongroom: the cluster does not accept the identity token: " + changed.Message
	return status.ErrorProto(changed)
}

// tokenStream makes clientv3 reopen a stream whose token was rejected.
type tokenStream struct {
	grpc.ClientStream
	ctx    context.Context // the caller's, which outlasts the stream's own
	tokens *tokenSource
	token  string
}

func (s tokenStream) RecvMsg(reply any) error {
	err := s.ClientStream.RecvMsg(reply)
	untested := s.tokens.untested.Load()
	isSecondTry := untested != nil && *untested == s.token
	switch {
	case err == nil && isSecondTry:
		s.tokens.untested.CompareAndSwap(untested, nil)
	case !s.tokens.isRejected(err):
	case isSecondTry || hasReason(err, reasonLogInAgain):
		// clientv3 reopens the stream after the latter, and the node then states which token is invalid, and why.
		s.tokens.request(s.token)
	case s.tokens.replace(s.ctx, s.token):
		s.tokens.untested.Store(new(s.tokens.current()))
		return asUnavailable(err)
	}
	return s.tokens.final(err)
}
