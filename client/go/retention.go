// SPDX-License-Identifier: Apache-2.0

// This file implements the calls of proto/policy.proto for the retain-until dates of subjects.

package strongroom

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const dateLayout = "2006-01-02"

// Retention describes a subject's retain-until date.
type Retention struct {
	Until     time.Time // the start of the last day of the retention, in UTC; zero if the subject's period applies
	PendingID uint64    // of the action that would shorten the retention, or 0
}

// SetRetention retains a subject through the day until.Date() in UTC, instead of for its period. It returns 0 if the
// date is in effect, or the ID of the pending action if it shortens the retention. It fails if the subject has no
// records, or is hidden. The audit log stores reason, but not the date.
func (c *Client) SetRetention(ctx context.Context, subject string, until time.Time, reason string) (uint64, error) {
	request := &wireSetRetentionRequest{Subject: []byte(subject), RetainUntil: until.Format(dateLayout), Reason: reason}
	response, err := callWithKeys[wirePolicyChangeResponse](ctx, c, methodPolicySetRetention, request)
	return response.GetPendingId(), clientv3.ContextError(ctx, err)
}

// RemoveRetention removes a subject's date, so that its period applies again. It returns as SetRetention does.
func (c *Client) RemoveRetention(ctx context.Context, subject, reason string) (uint64, error) {
	request := &wireSetRetentionRequest{Subject: []byte(subject), Remove: true, Reason: reason}
	response, err := callWithKeys[wirePolicyChangeResponse](ctx, c, methodPolicySetRetention, request)
	return response.GetPendingId(), clientv3.ContextError(ctx, err)
}

// Retention returns a subject's retain-until date. It fails if the subject has no records, or is hidden.
func (c *Client) Retention(ctx context.Context, subject string) (Retention, error) {
	request := &wireGetRetentionRequest{Subject: []byte(subject)}
	response, err := callWithKeys[wireGetRetentionResponse](idempotent(ctx), c, methodPolicyGetRetention, request)
	if err != nil {
		return Retention{}, clientv3.ContextError(ctx, err)
	}
	retention := Retention{PendingID: response.PendingId}
	if response.RetainUntil != "" {
		retention.Until, err = time.Parse(dateLayout, response.RetainUntil)
	}
	return retention, err
}
