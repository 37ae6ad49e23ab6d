// SPDX-License-Identifier: Apache-2.0

// This file reads the google.rpc.ErrorInfo of an error (docs/reference/errors.md).

package strongroom

import (
	"errors"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"
)

// Outcome is whether a write has taken effect.
type Outcome string

// The outcomes have the names that the server uses.
const (
	NotApplied Outcome = "not_applied" // and it never will be
	Unknown    Outcome = "unknown"     // it may have taken effect, or still may
	Applied    Outcome = "applied"
)

// ErrorInfo is the machine-readable form of an error.
type ErrorInfo struct {
	// Reason is why the server rejected the last attempt, such as "SUBJECT_HIDDEN". It is empty if the server did not.
	// Unlike messages, reasons never change.
	Reason string
	// Outcome covers all attempts of a write. It is meaningless for reads, and for the calls that [Interceptor] leaves
	// to clientv3, such as changes of the membership.
	Outcome Outcome
	// Details depend on the reason. For example, "index" names the index of an INDEX_DUPLICATE.
	Details map[string]string
}

// Info describes an error that a [Client] has returned, even if it was wrapped since. For nil, the outcome is Applied.
func Info(err error) ErrorInfo {
	if err == nil {
		return ErrorInfo{Outcome: Applied}
	}
	if unknown, ok := errors.AsType[*OutcomeUnknownError](err); ok {
		info := Info(unknown.Cause)
		info.Outcome = Unknown
		return info
	}
	if described, ok := errors.AsType[*describedError](err); ok {
		return described.info
	}
	if stated := failureOf(err); stated.Reason != "" {
		return stated.ErrorInfo
	}
	return ErrorInfo{Outcome: NotApplied}
}

// describedError is an error of this package that stands for one of the server.
type describedError struct {
	text string
	info ErrorInfo
	kind error // for errors.Is; may be nil
}

func (e *describedError) Error() string { return e.text }
func (e *describedError) Unwrap() error { return e.kind }

func sentinel(reason string, outcome Outcome, text string) error {
	return &describedError{text: text, info: ErrorInfo{Reason: reason, Outcome: outcome}}
}

// asKind returns the server's err as an error that wraps kind.
func asKind(err, kind error) error {
	return &describedError{status.Convert(err).Message(), Info(err), kind}
}

// failure is what the server has stated about one attempt. It is zero for an error of gRPC or of a proxy.
type failure struct {
	ErrorInfo
	isTransient bool // a retry may succeed
	isSettled   bool // the outcome also holds for all earlier attempts with the request ID
}

func failureOf(err error) failure {
	if err == nil {
		return failure{}
	}
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.Domain == "strongroom" {
			return decodeFailure(info)
		}
	}
	if known, ok := findEtcdError(err); ok {
		return failure{Reason: known.reason, Outcome: known.outcome, isTransient: known.isTransient}
	}
	return failure{}
}

// A value that only a newer server knows gets the safe meaning: the outcome is unknown, and the call is not retried.
func decodeFailure(info *errdetails.ErrorInfo) failure {
	outcome, retry := Outcome(info.Metadata["outcome"]), info.Metadata["retry"]
	if outcome != NotApplied && outcome != Applied {
		outcome = Unknown
	}
	details := maps.Clone(info.Metadata)
	maps.DeleteFunc(details, func(key, _ string) bool { return key == "outcome" || key == "retry" || key == "settled" })
	return failure{ErrorInfo{info.Reason, outcome, details}, retry == "any_node" || retry == "other_node",
		info.Metadata["settled"] == "true"}
}

// hasReason reports whether the server has returned err for one of the reasons.
func hasReason(err error, reasons ...string) bool {
	return slices.Contains(reasons, failureOf(err).Reason)
}

type etcdError struct {
	text, reason string
	outcome      Outcome
	isTransient  bool
}

func findEtcdError(err error) (etcdError, bool) {
	for ; err != nil; err = errors.Unwrap(err) {
		text := rpctypes.ErrorDesc(err)
		if i := slices.IndexFunc(etcdErrors, func(known etcdError) bool { return known.text == text }); i >= 0 {
			return etcdErrors[i], true
		}
	}
	return etcdError{}, false
}

// forClientv3 removes the details from etcd's own errors. clientv3 compares those with errors.Is, for which a status
// with details is another error. It would then not leave a learner, for example.
func forClientv3(err error) error {
	if stated, ok := status.FromError(err); ok && err != nil {
		if _, isEtcds := findEtcdError(err); isEtcds {
			return status.Error(stated.Code(), stated.Message())
		}
	}
	return err
}
