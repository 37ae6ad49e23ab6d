// SPDX-License-Identifier: Apache-2.0

// These tests need a node. tests/clients/test_go.py runs them, or:
//
//	strongroom dev --audit --subjects 'person/*/' --retention-years 0 -- bash
//	strongroom index create n --keys 'person/*/' --field '$.n' --unique
//	strongroom index create coded --keys coded/ --field '$.code' --time-field '$.at' && go test

package strongroom

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/client/v3/namespace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

func withNode(t *testing.T, config clientv3.Config) clientv3.Config {
	if os.Getenv("STRONGROOM_DEV_DIR") == "" {
		t.Skip("not running under `strongroom dev`")
	}
	files := transport.TLSInfo{TrustedCAFile: os.Getenv("STRONGROOM_CACERT"), CertFile: os.Getenv("STRONGROOM_CERT"),
		KeyFile: os.Getenv("STRONGROOM_KEY")}
	config.Endpoints, config.TLS = []string{os.Getenv("STRONGROOM_ENDPOINTS")}, must(files.ClientConfig())
	return config
}

func connect(t *testing.T) (*Client, context.Context) { return connectWith(t, clientv3.Config{}) }

func connectWith(t *testing.T, config clientv3.Config) (*Client, context.Context) {
	client := must(New(withNode(t, config)))
	t.Cleanup(func() { client.Close() })
	return client, t.Context()
}

func found(ctx context.Context, client *Client, query Query) (keys []string) {
	query.Index = "n"
	for record, err := range client.Find(ctx, query) {
		keys = append(keys, string(must(record, err).Key))
	}
	return keys
}

func count(ctx context.Context, client *Client, prefix string) int64 {
	return must(client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())).Count
}

// pattern returns more than two chunks of bytes that all differ from their neighbors.
func pattern() []byte {
	data := make([]byte, 2*chunkSize+1000)
	for i := range data {
		data[i] = byte(i % 251)
	}
	return data
}

func TestHistoryAndTime(t *testing.T) {
	client, ctx := connect(t)
	ctx = WithCorrelationID(WithPurpose(WithOnBehalfOf(WithOnBehalfOf(ctx, "other"), "Zoë 李"), "care"), "trace-1")
	events := client.Watch(ctx, "plan", clientv3.WithCreatedNotify())
	<-events
	must(client.Put(ctx, "plan", "rest"))
	equal(t, string((<-events).Events[0].Kv.Value), "rest")
	time.Sleep(5 * time.Millisecond) // commit times are in milliseconds
	must(client.Delete(ctx, "plan"))
	var changes []Change
	for change, err := range client.History(ctx, "plan", clientv3.WithLimit(1)) {
		changes = append(changes, must(change, err))
	}
	equal(t, len(changes), 2)
	put := changes[1]
	equal(t, fmt.Sprintf("%v %s %d %s %s", changes[0].Deleted, put.Record.Value, put.Size, put.OnBehalfOf, put.Purpose),
		"true rest 4 Zoë 李 care")
	revisions := func(query HistoryQuery) (found []int64) {
		for change, err := range client.HistoryWithin(ctx, "plan", query, clientv3.WithLimit(1)) {
			found = append(found, must(change, err).Record.ModRevision)
		}
		return found
	}
	written, deleted := put.Record.ModRevision, changes[0].Record.ModRevision
	for query, expected := range map[HistoryQuery][]int64{{OldestFirst: true}: {written, deleted},
		{MinRevision: deleted}: {deleted}, {MaxRevision: written}: {written},
		{Since: changes[0].Time}: {deleted}, {Until: put.Time}: {written}} {
		equal(t, fmt.Sprint(revisions(query)), fmt.Sprint(expected))
	}
	_, invalid := client.Put(WithOnBehalfOf(ctx, "two\nlines"), "plan", "")
	equal(t, status.Code(invalid), codes.InvalidArgument)
	equal(t, status.Code(errorOf(client.Put(WithOnBehalfOf(ctx, ""), "plan", ""))), codes.InvalidArgument)
	equal(t, status.Code(errorOf(first(client.History(ctx, "plan", clientv3.WithRev(written))))), codes.InvalidArgument)
	equal(t, string(must(client.GetAt(ctx, "plan", put.Time)).Kvs[0].Value), "rest")
	must(client.Compact(ctx, changes[0].Record.ModRevision))
	_, err := client.GetAt(ctx, "plan", put.Time)
	equal(t, errors.Is(err, rpctypes.ErrCompacted), true)
}

func TestIndexes(t *testing.T) {
	client, ctx := connect(t)
	for i := range 10 {
		must(client.Put(ctx, fmt.Sprintf("person/i%d/%d", i%2, i), fmt.Sprintf(`{"n":%d}`, 10+i)))
	}
	_, err := client.Put(ctx, "person/i2/0", `{"n":13}`)
	equal(t, errors.Is(err, ErrDuplicate), true)
	equal(t, Info(err).Reason, "INDEX_DUPLICATE")
	equal(t, fmt.Sprint(found(ctx, client, Query{Values: []string{"13"}}), found(ctx, client, Query{Values: []string{""}})), "[person/i1/3] []")
	query := Query{Range: &Range{"13", "19"}, Prefix: "person/i1/", Descending: true, PageSize: 2}
	equal(t, fmt.Sprint(found(ctx, client, query)), "[person/i1/7 person/i1/5 person/i1/3]")
	equal(t, len(must(first(client.Find(ctx, Query{Index: "n", Values: []string{"13"}, KeysOnly: true}))).Value), 0)
	_, err = first(client.Find(ctx, Query{Index: "n", Range: &Range{}}))
	equal(t, status.Code(err), codes.InvalidArgument)
	_, err = first(client.Find(ctx, Query{Index: "other", All: true}))
	equal(t, status.Code(err), codes.NotFound)
}

func TestCompoundIndex(t *testing.T) {
	client, ctx := connect(t)
	for i, at := range []string{"2026-03", "2025", "2026"} {
		must(client.Put(ctx, fmt.Sprintf("coded/%d", i), fmt.Sprintf(`{"code":"a","at":"%s"}`, at)))
	}
	key := func(query Query) string { return string(must(first(client.Find(ctx, query))).Key) }
	equal(t, key(Query{Index: "coded", Values: []string{"a"}, Range: &Range{Start: "2026-01-01"}}), "coded/2")
	equal(t, key(Query{Index: "coded", Values: []string{"a", "2026-03-01"}}), "coded/0")
	_, err := first(client.Find(ctx, Query{Index: "coded"}))
	equal(t, status.Code(err), codes.InvalidArgument)
}

func TestLargestTransaction(t *testing.T) {
	client, ctx := connect(t)
	for version := range 2 {
		var conditions []clientv3.Cmp
		var puts []clientv3.Op
		for i := range 4096 {
			key := fmt.Sprintf("person/large/%04d", i)
			conditions = append(conditions, clientv3.Compare(clientv3.Version(key), "=", version))
			puts = append(puts, clientv3.OpPut(key, fmt.Sprintf(`{"n":"%d-%04d","text":"%820s"}`, version, i, "")))
		}
		equal(t, must(client.Txn(ctx).If(conditions...).Then(puts...).Commit()).Succeeded, true)
	}
	equal(t, fmt.Sprint(found(ctx, client, Query{Values: []string{"1-4095"}})), "[person/large/4095]")
}

func TestAUsedReaderDoesNotReplaceABlob(t *testing.T) {
	client, ctx := connect(t)
	stored := func() string { return string(must(io.ReadAll(must(client.OpenBlob(ctx, "used", 0))))) }
	seekable := strings.NewReader("scan")
	for _, reader := range []io.Reader{seekable, bytes.NewBufferString("scan")} {
		equal(t, errorOf(client.PutBlob(ctx, "used", Content{Reader: reader, Size: 5})) != nil, true)
		must(client.PutBlob(ctx, "used", reader))
		equal(t, stored(), "scan")
	}
	must(seekable.Seek(1, io.SeekStart))
	equal(t, errorOf(client.PutBlob(ctx, "used", seekable)), ErrPartlyRead)
	must(client.PutBlob(ctx, "used", Content{Reader: seekable, Size: 3}))

	pipe, writer := io.Pipe()
	go func() { writer.CloseWithError(errorOf(io.WriteString(writer, "scan"))) }()
	equal(t, errorOf(client.PutBlob(ctx, "used", Content{Reader: pipe, Size: 5})) != nil, true)
	equal(t, errorOf(client.PutBlob(ctx, "used", pipe)), io.ErrClosedPipe)
	equal(t, stored(), "can")
}

func TestBlobs(t *testing.T) {
	client, ctx := connect(t)
	data := pattern()
	revision := must(client.PutBlob(ctx, "scan", bytes.NewReader(data)))
	blob := must(client.OpenBlob(ctx, "scan", 0))
	equal(t, blob.ModRevision, revision)
	_, err := client.PutBlob(ctx, "scan", io.MultiReader(bytes.NewReader(data), iotest.ErrReader(io.ErrUnexpectedEOF)))
	equal(t, err, io.ErrUnexpectedEOF)
	equal(t, count(ctx, client, "scan"), 1)
	publish := must(client.UploadBlob(ctx, "scan", strings.NewReader("short")))
	must(client.Txn(ctx).Then(publish, client.OpCopyBlob("scan", "old")).Commit())
	equal(t, bytes.Equal(must(io.ReadAll(blob)), data), true)
	equal(t, IsBlob(must(client.Get(ctx, "scan")).Kvs[0].Value), true)
	short := must(client.OpenBlob(ctx, "scan", 0))
	must(client.Compact(ctx, must(client.Put(ctx, "other", "")).Header.Revision))
	equal(t, iotest.TestReader(short, []byte("short")), nil)
	_, err = blob.ReadAt(make([]byte, 1), 0)
	equal(t, err, rpctypes.ErrCompacted)
	must(client.Txn(ctx).Then(client.OpMoveBlob("old", "scan")).Commit())
	equal(t, bytes.Equal(must(io.ReadAll(must(client.OpenBlob(ctx, "scan", 0)))), data), true)
	_, err = client.OpenBlob(ctx, "old", 0)
	equal(t, err, ErrNotFound)
	_, err = client.Txn(ctx).Then(client.OpMoveBlob("old", "scan")).Commit()
	equal(t, err, ErrNotFound)
	must(client.Put(ctx, "other", string(client.OpCopyBlob("scan", "other").ValueBytes())))
	_, err = client.OpenBlob(ctx, "other", 0)
	equal(t, err, ErrNotBlob)
}

func TestADeclaredBlobInTheExportOfItsSubject(t *testing.T) {
	client, ctx := connect(t)
	data := bytes.Repeat([]byte("x"), 2*chunkSize)
	_, err := client.PutBlob(ctx, "person/9/scan", Content{Reader: bytes.NewReader(data), Size: 3 * chunkSize})
	equal(t, err, io.ErrUnexpectedEOF)
	must(client.PutBlob(ctx, "person/9/scan", Content{Reader: bytes.NewReader(data), MediaType: "image/png"}))
	equal(t, must(client.OpenBlob(ctx, "person/9/scan", 0)).MediaType, "image/png")
	var out strings.Builder
	summary := must(client.ExportSubject(ctx, "person/9/", false, &out))
	equal(t, summary.Versions, 1)
	equal(t, summary.Audit, "omitted")
	equal(t, strings.Count(out.String(), string(data[:chunkSize])), 2)
}

func TestErasure(t *testing.T) {
	client, ctx := connect(t)
	must(client.PutBlob(ctx, "person/1/letter", strings.NewReader("Dear patient")))
	revision := must(client.Put(ctx, "person/1/profile", `{"n":1}`)).Header.Revision
	erasure := must(client.Erase(ctx, "person/1/", "requested"))
	equal(t, erasure.State == ErasureHidden && erasure.Due.After(time.Now()), true)
	equal(t, must(client.Erasure(ctx, "person/1/")), erasure)
	equal(t, len(found(ctx, client, Query{Values: []string{"1"}})), 0)
	_, err := client.OpenBlob(ctx, "person/1/letter", revision)
	equal(t, err, ErrNotFound)
	equal(t, client.CancelErasure(ctx, "person/1/", "a mistake"), nil)
	equal(t, must(client.Erasure(ctx, "person/1/")), Erasure{})
	equal(t, len(found(ctx, client, Query{Values: []string{"1"}})), 1)
}

func TestAHoldRetainsHistoryAndBlocksAnErasure(t *testing.T) {
	client, ctx := connect(t)
	revision := must(client.Put(ctx, "person/held/plan", "rest")).Header.Revision
	equal(t, client.Hold(ctx, "person/held/", "case 17", "a claim"), nil)
	must(client.Compact(ctx, must(client.Put(ctx, "person/held/plan", "walk")).Header.Revision))
	equal(t, string(must(first(client.List(ctx, "person/held/", revision))).Value), "rest")
	equal(t, must(client.ReleaseHold(ctx, "person/held/", "case 17", "closed")) > 0, true)
	_, err := client.Erase(ctx, "person/held/", "requested")
	equal(t, err != nil, true)
	equal(t, must(client.Erasure(ctx, "person/held/")), Erasure{Held: true})
}

func TestARetainUntilDate(t *testing.T) {
	client, ctx := connect(t)
	until := time.Date(2151, 3, 14, 0, 0, 0, 0, time.UTC)
	must(client.Put(ctx, "person/dated/plan", "rest"))
	equal(t, must(client.Retention(ctx, "person/dated/")), Retention{})
	equal(t, must(client.SetRetention(ctx, "person/dated/", until, "a child")), uint64(0))
	action := must(client.RemoveRetention(ctx, "person/dated/", "an adult"))
	equal(t, action > 0, true)
	equal(t, must(client.Retention(ctx, "person/dated/")), Retention{until, action})
	_, err := client.SetRetention(ctx, "person/dated/", time.Time{}, "no birth date")
	equal(t, err != nil, true)
}

func TestTheChangeFeed(t *testing.T) {
	client, ctx := connect(t)
	query := FeedQuery{Keys: "person/*/fed", PageSize: 1}
	read := func() (changes []FeedChange) {
		for more := true; more; {
			page := must(client.Changes(ctx, query))
			equal(t, len(page.Changes) <= 1, true)
			changes, query.Position, more = append(changes, page.Changes...), page.Position, page.More
		}
		return changes
	}
	revision := must(client.Put(ctx, "person/feed/fed", "rest")).Header.Revision
	must(client.Put(ctx, "person/feed/other", "not selected"))
	listed := read()
	equal(t, len(listed), 1)
	equal(t, string(listed[0].Version.Record.Value), "rest")
	equal(t, listed[0].Revision, revision+1)
	equal(t, listed[0].Time, listed[0].Version.Time)
	early := must(client.Changes(ctx, FeedQuery{Keys: "person/"}))
	equal(t, early.Retained, false)

	must(client.Erase(ctx, "person/feed/", "requested"))
	equal(t, client.CancelErasure(ctx, "person/feed/", "a mistake"), nil)
	revision = must(client.Delete(ctx, "person/feed/fed")).Header.Revision
	changes := read()
	equal(t, len(changes), 4)
	for i, kind := range []FeedType{FeedHide, FeedRestore, FeedPut, FeedDelete} {
		equal(t, changes[i].Type, kind)
	}
	equal(t, changes[0].Subject, "person/feed/")
	equal(t, changes[3].Key, "person/feed/fed")

	page := must(client.Changes(ctx, FeedQuery{Keys: "person/feed/", AfterRevision: revision - 1}))
	equal(t, len(page.Changes) == 1 && page.Changes[0].Version.Deleted && !page.Retained, true)
	equal(t, page.CompleteRevision >= revision, true)

	must(client.Compact(ctx, revision))
	_, err := client.Changes(ctx, FeedQuery{Keys: "person/", Position: early.Position})
	equal(t, errors.Is(err, rpctypes.ErrCompacted) && !errors.Is(err, ErrReplaced), true)
	_, err = client.Changes(ctx, FeedQuery{Keys: "person/", Position: query.Position})
	equal(t, status.Code(err), codes.InvalidArgument)
}

// The position comes from libstrongroom. It would be invalid if Go derived another range or pattern from the keys.
func TestAPositionOfAnotherCluster(t *testing.T) {
	client, ctx := connect(t)
	position := must(hex.DecodeString(os.Getenv("STRONGROOM_OTHER_POSITION")))
	if len(position) == 0 {
		t.Skip("not running under tests/clients/test_go.py")
	}
	_, err := client.Changes(ctx, FeedQuery{Keys: "person/*/", Position: position})
	equal(t, errors.Is(err, ErrReplaced) && !errors.Is(err, rpctypes.ErrCompacted), true)
}

func TestNoCallLeavesANamespace(t *testing.T) {
	client, ctx := connect(t)
	plain := client.KV
	client.KV, client.Watcher = namespace.NewKV(plain, "tenant/"), namespace.NewWatcher(client.Watcher, "tenant/")
	events := client.Watch(WithOnBehalfOf(ctx, "dr-jones"), "person/2/plan", clientv3.WithCreatedNotify())
	<-events
	must(plain.Put(ctx, "person/2/plan", "outside"))
	must(client.Put(ctx, "person/2/plan", "inside"))
	equal(t, string((<-events).Events[0].Kv.Value), "inside")
	equal(t, string(must(first(client.List(ctx, "", 0))).Value), "inside")
	for _, err := range []error{errorOf(client.Erase(ctx, "person/2/", "r")), errorOf(client.Erasure(ctx, "person/2/")),
		client.CancelErasure(ctx, "person/2/", "r"), errorOf(first(client.History(ctx, "person/2/plan"))),
		errorOf(client.Changes(ctx, FeedQuery{Keys: "person/"})),
		errorOf(first(client.Find(ctx, Query{Index: "n", Values: []string{"1"}})))} {
		equal(t, err, ErrWrapped)
	}
	equal(t, must(plain.Get(ctx, "person/2/plan")).Count, 1)
}

func TestABlobIsNotMovedIntoANamespace(t *testing.T) {
	client, ctx := connect(t)
	must(client.PutBlob(ctx, "inbox", strings.NewReader("outside")))
	must(client.PutBlob(ctx, "clinic/inbox", strings.NewReader("inside")))
	clinic := namespace.NewKV(client.KV, "clinic/")
	_, err := clinic.Do(ctx, client.OpMoveBlob("inbox", "filed"))
	equal(t, err, ErrWrapped)
	_, err = clinic.Txn(ctx).Else(client.OpCopyBlob("inbox", "filed")).Commit()
	equal(t, err, ErrWrapped)
	equal(t, count(ctx, client, "clinic/inbox"), 1)
	equal(t, count(ctx, client, "clinic/filed"), 0)
}

func first[T any](items iter.Seq2[T, error]) (item T, err error) {
	for item, err = range items {
		break
	}
	return item, err
}

func TestAListIsPagedByBytes(t *testing.T) {
	client, ctx := connectWith(t, clientv3.Config{MaxCallRecvMsgSize: 2 << 20, MaxCallSendMsgSize: 1 << 20})
	for i := range 7 {
		must(client.Put(ctx, fmt.Sprint("large/", i), strings.Repeat("v", 600_000)))
	}
	keys := ""
	for record, err := range client.List(ctx, "large/", 0) {
		keys += string(must(record, err).Key[len("large/"):])
		must(client.Delete(ctx, "large/", clientv3.WithPrefix()))
	}
	equal(t, keys, "0123456")
}

func TestRenewalsAndWatchesHaveTheEndUser(t *testing.T) {
	var stated atomic.Value
	client, ctx := connectWith(t, clientv3.Config{DialOptions: []grpc.DialOption{grpc.WithChainStreamInterceptor(
		func(ctx context.Context, description *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer,
			options ...grpc.CallOption) (grpc.ClientStream, error) {
			stated.Store(fmt.Sprint(attributionOf(ctx)))
			return open(ctx, description, conn, method, options...)
		})}})
	for _, user := range []string{"ann", "bo"} {
		<-must(client.KeepAlive(WithOnBehalfOf(ctx, user), must(client.Grant(ctx, 600)).ID))
		equal(t, stated.Load().(string), "[on-behalf-of "+user+"]")
	}
	for _, user := range []string{"cy", "di"} {
		ctx, cancel := context.WithTimeout(WithOnBehalfOf(ctx, user), time.Minute)
		defer cancel()
		events := client.Watch(ctx, "quiet")
		equal(t, stated.Load().(string), "[on-behalf-of "+user+"]")
		for ; len(events) == 0; time.Sleep(10 * time.Millisecond) {
			equal(t, client.RequestProgress(ctx), nil)
		}
	}
}

// connectThrough returns a client that passes each attempt of a call to network.
func connectThrough(t *testing.T, network func(context.Context, string, func(context.Context) error) error) *Client {
	client := must(clientv3.New(withNode(t, clientv3.Config{DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(
		new(Interceptor).Unary, func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn,
			invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
			return network(ctx, method, func(ctx context.Context) error {
				return invoke(ctx, method, request, reply, conn, options...)
			})
		})}})))
	t.Cleanup(func() { client.Close() })
	return &Client{client, client.KV}
}

func TestACanceledLockLeavesItsQueueForTheEndUser(t *testing.T) {
	ctx := WithOnBehalfOf(t.Context(), "ann")
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	client := connectThrough(t, func(ctx context.Context, method string, send func(context.Context) error) error {
		equal(t, fmt.Sprint(attributionOf(ctx)), "[on-behalf-of ann]")
		if strings.HasSuffix(method, "/Range") { // the second session looks for its predecessor
			cancel()
		}
		return send(ctx)
	})
	holder, waiter := must(client.NewSession(ctx, 600)), must(client.NewSession(waiting, 600))
	equal(t, concurrency.NewMutex(holder, "queue").Lock(ctx), nil)
	equal(t, concurrency.NewMutex(waiter, "queue").Lock(waiting), context.Canceled)
	equal(t, count(ctx, client, "queue/"), 1)
	equal(t, errors.Join(holder.Close(), waiter.Close()), nil)
}

func TestACanceledWriteCannotFollowALaterOne(t *testing.T) {
	for _, arrivesFirst := range []bool{false, true} {
		var deliver func()
		ctx, key, released := t.Context(), fmt.Sprint("canceled/", arrivesFirst), make(chan struct{})
		aborted, abort := context.WithCancel(ctx)
		defer abort()
		client := connectThrough(t, func(ctx context.Context, method string, send func(context.Context) error) error {
			if md, _ := metadata.FromOutgoingContext(ctx); md["strongroom-request-cancel"] != nil {
				<-released
			} else if strings.HasSuffix(method, "/Put") && deliver == nil {
				deliver = func() { send(context.WithoutCancel(ctx)) }
				abort()
				return errLost
			}
			return send(ctx)
		})
		_, err := client.Put(aborted, key, "canceled")
		unknown := unknownOf(t, err)
		short, stop := context.WithTimeout(ctx, 200*time.Millisecond)
		defer stop()
		_, err = client.Put(short, key, "too early")
		equal(t, err, context.DeadlineExceeded)
		if arrivesFirst {
			deliver()
		}
		close(released)
		later := must(client.Put(ctx, key, "later")).Header.Revision
		deliver()
		equal(t, string(must(client.Get(ctx, key)).Kvs[0].Value), "later")
		for range 2 {
			equal(t, must(client.Put(Repeat(ctx, unknown), key, "canceled")).Header.Revision < later, arrivesFirst)
		}
		equal(t, must(client.Get(ctx, key)).Kvs[0].Version, 2)
	}
}

func TestALaterWriteWaitsAsSoonAsAContextEnds(t *testing.T) {
	var attempts atomic.Int32
	sent, resumed, returned := make(chan struct{}), make(chan struct{}), make(chan error)
	client := connectThrough(t, func(ctx context.Context, method string, send func(context.Context) error) error {
		if strings.HasSuffix(method, "/Put") && attempts.Add(1) == 1 {
			close(sent)
			<-resumed // the goroutine has not noticed the cancellation yet
			return errLost
		}
		return send(ctx)
	})
	aborted, abort := context.WithCancel(t.Context())
	go func() {
		_, err := client.Put(aborted, "unawaited", "canceled")
		returned <- err
	}()
	<-sent
	abort()
	short, stop := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer stop()
	_, err := client.Put(short, "unawaited", "too early")
	close(resumed)
	unknownOf(t, <-returned)
	equal(t, err, context.DeadlineExceeded)
	must(client.Put(t.Context(), "unawaited", "later"))
	equal(t, attempts.Load(), 3) // the canceled write, its cancellation, and the last write
}

func TestAReplacedClusterIsDetected(t *testing.T) {
	interceptor := &Interceptor{}
	client, ctx := must(NewWith(withNode(t, clientv3.Config{}), interceptor)), t.Context()
	defer client.Close()
	id := must(client.Put(ctx, "replaced", "before")).Header.ClusterId
	equal(t, interceptor.cluster.id.Swap(id+1), id) // as if another cluster had responded
	event := <-client.Watch(ctx, "replaced")
	equal(t, event.Err(), ErrReplaced)
	_, err := client.Put(ctx, "replaced", "after")
	equal(t, err, ErrReplaced)
	_, err = client.Get(ctx, "replaced")
	equal(t, err, ErrReplaced)
	interceptor.cluster.id.Store(id)
	equal(t, string(must(client.Get(ctx, "replaced")).Kvs[0].Value), "before")
}

// tests/clients/test_go.py writes "from-c" with libstrongroom before this test, and reads "from-go" after it.
func TestAcrossLanguages(t *testing.T) {
	client, ctx := connect(t)
	if os.Getenv("STRONGROOM_ACROSS_LANGUAGES") == "" {
		t.Skip("only tests/clients/test_go.py runs this")
	}
	equal(t, bytes.Equal(must(io.ReadAll(must(client.OpenBlob(ctx, "from-c/blob", 0)))), pattern()), true)
	must(client.PutBlob(ctx, "from-go/blob", bytes.NewReader(pattern())))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func errorOf(_ any, err error) error { return err }
