// SPDX-License-Identifier: Apache-2.0

// This program is the conformance driver of client/go. ../../README.md has the protocol. Each operation is a goroutine.
package main

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	strongroom "strongroom/client/go"
)

// operation is also a condition or a step of a transaction.
type operation struct {
	load
	ID, Target, Repeat, Revision                           int64
	Op, Client, CA, Certificate, User, Password            string
	Key, Index, Path, Subject, Reason, Case, Purpose, Call string
	Endpoints, Values                                      []string
	Value, Position                                        []byte
	Prefix                                                 any // a string, or true
	If, Then, Else                                         []operation
	ModRevision                                            *int64 `json:"mod_revision"`
	TimeoutMs                                              int64  `json:"timeout_ms"`
	PrivateKey                                             string `json:"private_key"`
	OnBehalfOf                                             string `json:"on_behalf_of"`
	MediaType                                              string `json:"media_type"`
	TokenFile                                              string `json:"token_file"`
	TokenProvider                                          string `json:"token_provider"`

	Discover bool
	NoFollow bool `json:"no_follow"`

	EndUsers []struct{ Name, Token *string } `json:"end_users"`

	Lease clientv3.LeaseID `json:",string"`
}

var (
	clients, takeovers, sessions sync.Map // by the name of a client
	cancels, unknowns            sync.Map // by the ID of an operation

	encode = base64.StdEncoding.EncodeToString
	states = []string{"none", "hidden", "destroying", "complete"}
	types  = []string{"", "put", "delete", "hide", "restore", "erase", "purge"}
)

func lookUp[T any](items *sync.Map, key any) T {
	item, _ := items.Load(key)
	return item.(T)
}

func recordOf(kv *mvccpb.KeyValue) object {
	return object{"key": string(kv.Key), "value": encode(kv.Value), "create_revision": kv.CreateRevision,
		"mod_revision": kv.ModRevision, "version": kv.Version}
}

func changeOf(change strongroom.Change) object {
	return object{"mod_revision": change.Record.ModRevision, "value": encode(change.Record.Value), "deleted": change.Deleted,
		"author": change.Author, "on_behalf_of": change.OnBehalfOf, "purpose": change.Purpose, "end_user_verified": change.EndUserVerified}
}

func feedChangeOf(change strongroom.FeedChange) object {
	return object{"type": types[change.Type], "revision": change.Revision, "key": change.Key, "subject": change.Subject,
		"value": encode(change.Version.Record.GetValue())}
}

func each[From, To any](items []From, convert func(From) To) []To {
	converted := []To{}
	for _, item := range items {
		converted = append(converted, convert(item))
	}
	return converted
}

func collect[T any](name string, items iter.Seq2[T, error], convert func(T) object) (object, error) {
	converted := []object{}
	for item, err := range items {
		if err != nil {
			return nil, err
		}
		converted = append(converted, convert(item))
	}
	return object{name: converted}, nil
}

func (op operation) condition() clientv3.Cmp {
	if op.ModRevision != nil {
		return clientv3.Compare(clientv3.ModRevision(op.Key), "=", *op.ModRevision)
	}
	return clientv3.Compare(clientv3.Value(op.Key), "=", string(op.Value))
}

func (op operation) step() clientv3.Op {
	switch {
	case op.Op == "get":
		return clientv3.OpGet(op.Key, clientv3.WithRev(op.Revision))
	case op.Op == "put":
		return clientv3.OpPut(op.Key, string(op.Value))
	case op.Op == "txn":
		return clientv3.OpTxn(each(op.If, operation.condition), each(op.Then, operation.step), each(op.Else, operation.step))
	case op.Prefix == true:
		return clientv3.OpDelete(op.Key, clientv3.WithPrefix())
	}
	return clientv3.OpDelete(op.Key)
}

func resultOf(response clientv3.OpResponse, err error) (object, error) {
	switch {
	case err != nil:
		return nil, err
	case response.Get() != nil && len(response.Get().Kvs) == 0:
		return object{"record": nil}, nil
	case response.Get() != nil:
		return object{"record": recordOf(response.Get().Kvs[0])}, nil
	case response.Put() != nil:
		return object{"revision": response.Put().Header.Revision}, nil
	case response.Del() != nil:
		return object{"deleted": response.Del().Deleted}, nil
	}
	txn, records := response.Txn(), []object{}
	for _, step := range txn.Responses {
		records = append(records, each(step.GetResponseRange().GetKvs(), recordOf)...)
	}
	return object{"succeeded": txn.Succeeded, "revision": txn.Header.Revision, "records": records}, nil
}

func (op operation) call(ctx context.Context, client *strongroom.Client) (object, error) {
	switch op.Op {
	case "get", "put", "delete", "txn":
		return resultOf(client.Do(ctx, op.step()))
	case "list":
		return collect("records", client.List(ctx, op.Prefix.(string), 0), recordOf)
	case "find":
		return collect("records", client.Find(ctx, strongroom.Query{Index: op.Index, Values: op.Values}), recordOf)
	case "history":
		return collect("changes", client.History(ctx, op.Key), changeOf)
	case "changes":
		page, err := client.Changes(ctx, strongroom.FeedQuery{Keys: op.Keys.(string), Position: op.Position})
		return object{"changes": each(page.Changes, feedChangeOf), "position": page.Position, "more": page.More}, err
	case "put_blob":
		file := must(os.Open(op.Path))
		defer file.Close()
		revision, err := client.PutBlob(ctx, op.Key, strongroom.Content{Reader: file, MediaType: op.MediaType})
		return object{"revision": revision}, err
	case "get_blob":
		blob, err := client.OpenBlob(ctx, op.Key, 0)
		if err != nil {
			return nil, err
		}
		file := must(os.Create(op.Path))
		defer file.Close()
		_, err = io.Copy(file, blob)
		return object{"size": blob.Size(), "media_type": blob.MediaType}, err
	case "erase":
		erasure, err := client.Erase(ctx, op.Subject, op.Reason)
		return object{"state": states[erasure.State]}, err
	case "cancel_erasure":
		return object{}, client.CancelErasure(ctx, op.Subject, op.Reason)
	case "erasure":
		erasure, err := client.Erasure(ctx, op.Subject)
		return object{"state": states[erasure.State], "held": erasure.Held}, err
	case "hold":
		return object{}, client.Hold(ctx, op.Subject, op.Case, op.Reason)
	case "release_hold":
		pending, err := client.ReleaseHold(ctx, op.Subject, op.Case, op.Reason)
		return object{"pending": pending != 0}, err
	case "watch":
		response := <-client.Watch(ctx, op.Key, clientv3.WithRev(op.Revision))
		return object{"events": len(response.Events)}, response.Err()
	case "grant":
		lease, err := client.Grant(ctx, 600)
		if err != nil {
			return nil, err
		}
		return object{"lease": fmt.Sprint(lease.ID)}, nil
	case "session":
		session, err := client.NewSession(ctx, 600)
		sessions.Store(op.Client, session)
		return object{}, err
	case "session_ends":
		select {
		case <-lookUp[*concurrency.Session](&sessions, op.Client).Done():
			return object{}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	case "renew":
		_, err := client.KeepAliveOnce(ctx, op.Lease)
		return object{}, err
	case "load":
		return op.measure(func(_ int, key string) error {
			response, err := client.Do(ctx, operation{Op: op.Call, Key: key, Value: op.Value}.step())
			if err == nil && op.Call == "get" && len(response.Get().Kvs) == 0 {
				return errors.New("a record is missing")
			}
			return err
		})
	}
	panic("unknown operation: " + op.Op)
}

func (op operation) execute(ctx context.Context) (object, error) {
	switch op.Op {
	case "open":
		files := transport.TLSInfo{TrustedCAFile: op.CA, CertFile: op.Certificate, KeyFile: op.PrivateKey}
		interceptor := &strongroom.Interceptor{TokenFile: op.TokenFile, OnlyEndpoints: !op.Discover, NoFollow: op.NoFollow}
		count := new(atomic.Int32)
		takeovers.Store(op.Client, count)
		if !op.NoFollow {
			interceptor.OnTakeover = func(strongroom.Takeover) { count.Add(1) }
		}
		if op.TokenProvider != "" {
			interceptor.TokenProvider = func(context.Context) (string, error) {
				data, err := os.ReadFile(op.TokenProvider)
				return string(data), err
			}
		}
		client, err := strongroom.NewWith(clientv3.Config{Endpoints: op.Endpoints, TLS: must(files.ClientConfig()),
			Username: op.User, Password: op.Password, Logger: zap.NewNop()}, interceptor)
		clients.Store(op.Client, client)
		return object{}, err
	case "takeovers":
		return object{"count": lookUp[*atomic.Int32](&takeovers, op.Client).Load()}, nil
	case "close":
		return object{}, lookUp[*strongroom.Client](&clients, op.Client).Close()
	case "cancel":
		lookUp[context.CancelFunc](&cancels, op.Target)()
		return object{}, nil
	}
	if op.OnBehalfOf != "" {
		ctx = strongroom.WithPurpose(strongroom.WithOnBehalfOf(ctx, op.OnBehalfOf), op.Purpose)
	}
	for _, user := range op.EndUsers {
		if ctx = strongroom.WithPurpose(ctx, op.Purpose); user.Token != nil {
			ctx = strongroom.WithEndUserToken(ctx, *user.Token)
		} else {
			ctx = strongroom.WithOnBehalfOf(ctx, *user.Name)
		}
	}
	if op.Repeat != 0 {
		ctx = strongroom.Repeat(ctx, lookUp[*strongroom.OutcomeUnknownError](&unknowns, op.Repeat))
	}
	return op.call(ctx, lookUp[*strongroom.Client](&clients, op.Client))
}

func kindOf(err error) string {
	for known, kind := range map[error]string{strongroom.ErrResponseLost: "response_lost", strongroom.ErrDuplicate: "duplicate",
		strongroom.ErrReplaced: "replaced", strongroom.ErrNotFound: "not_found", rpctypes.ErrCompacted: "compacted",
		rpctypes.ErrAuthFailed: "unauthenticated", context.Canceled: "canceled", context.DeadlineExceeded: "timeout"} {
		if errors.Is(err, known) {
			return kind
		}
	}
	code := status.Code(err)
	if etcds, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		code = etcds.Code()
	}
	return map[codes.Code]string{codes.PermissionDenied: "denied", codes.NotFound: "not_found", codes.InvalidArgument: "invalid",
		codes.Unauthenticated: "unauthenticated", codes.DeadlineExceeded: "timeout"}[code]
}

func (op operation) respond(ctx context.Context) object {
	result, err := op.execute(ctx)
	if err == nil {
		return object{"id": op.ID, "result": result}
	}
	kind, info := kindOf(err), strongroom.Info(err)
	if unknown, ok := errors.AsType[*strongroom.OutcomeUnknownError](err); ok {
		kind = "outcome_unknown"
		unknowns.Store(op.ID, unknown)
	}
	return object{"id": op.ID, "error": object{"kind": kind, "reason": info.Reason, "outcome": info.Outcome,
		"details": info.Details, "message": err.Error()}}
}

func main() {
	for lines := json.NewDecoder(os.Stdin); lines.More(); {
		var op operation
		if err := lines.Decode(&op); err != nil {
			panic(err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(op.TimeoutMs)*time.Millisecond)
		cancels.Store(op.ID, cancel)
		go func() {
			defer cancel()
			os.Stdout.Write(append(must(json.Marshal(op.respond(ctx))), '\n')) // a File serializes whole writes
		}()
	}
}
