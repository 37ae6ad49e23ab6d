// SPDX-License-Identifier: Apache-2.0

// This file implements the calls of proto/erasure.proto that an application needs, and legal holds.

package strongroom

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// ErasureState is the progress of an erasure.
type ErasureState int

const (
	ErasureNone       ErasureState = iota // none was requested, it was canceled, or the subject was written again
	ErasureHidden                         // in its grace period: it can still be canceled
	ErasureDestroying                     // deleted; a member or a backup target may still have the key
	ErasureComplete
)

// Erasure describes the last erasure of a subject.
type Erasure struct {
	State ErasureState
	Due   time.Time // when the grace period ends; zero unless it is hidden
	Held  bool      // a legal hold blocks it
}

// Erase hides a subject, such as "person/4711/", at once. After the cluster's grace period, its records are deleted
// and its key is destroyed. The audit log stores reason, so it must not identify the person.
// If the erasure needs an approval, the request is only recorded, and the error has the Reason "ERASURE_PENDING".
func (c *Client) Erase(ctx context.Context, subject, reason string) (Erasure, error) {
	response, err := callWithKeys[wireEraseResponse](ctx, c, methodErasureErase, &wireEraseRequest{Subject: []byte(subject), Reason: reason})
	if err != nil {
		return Erasure{}, clientv3.ContextError(ctx, err)
	}
	if response.Hidden == nil {
		return Erasure{State: ErasureDestroying}, nil
	}
	return Erasure{State: ErasureHidden, Due: timeOf(response.Hidden.DueMs)}, nil
}

// CancelErasure makes a hidden subject visible again.
func (c *Client) CancelErasure(ctx context.Context, subject, reason string) error {
	_, err := callWithKeys[wireEraseResponse](ctx, c, methodErasureCancel, &wireEraseRequest{Subject: []byte(subject), Reason: reason})
	return clientv3.ContextError(ctx, err)
}

// Erasure returns the state of a subject's last erasure.
func (c *Client) Erasure(ctx context.Context, subject string) (Erasure, error) {
	response, err := callWithKeys[wireErasureQueryResponse](ctx, c, methodErasureQuery, &wireErasureQueryRequest{Subject: []byte(subject)})
	return Erasure{ErasureState(response.GetState()), timeOf(response.GetDueMs()), response.GetHeld()}, clientv3.ContextError(ctx, err)
}

// Hold places a case's legal hold on a subject, which blocks or suspends its erasure, and retains its history. It is for
// administrators and privacy officers, and fails if the subject has no records.
func (c *Client) Hold(ctx context.Context, subject, caseName, reason string) error {
	request := &wireHoldRequest{Subject: []byte(subject), Reason: reason, CaseName: caseName}
	_, err := callWithKeys[wirePolicyChangeResponse](ctx, c, methodPolicyHold, request)
	return clientv3.ContextError(ctx, err)
}

// ReleaseHold requests the release of a case's hold. It returns the ID of the pending action, or 0 if the hold is released.
func (c *Client) ReleaseHold(ctx context.Context, subject, caseName, reason string) (uint64, error) {
	request := &wireHoldRequest{Subject: []byte(subject), Reason: reason, CaseName: caseName}
	response, err := callWithKeys[wirePolicyChangeResponse](ctx, c, methodPolicyReleaseHold, request)
	return response.GetPendingId(), clientv3.ContextError(ctx, err)
}
