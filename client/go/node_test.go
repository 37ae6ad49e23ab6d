// SPDX-License-Identifier: Apache-2.0

// These tests need a node. tests/clients/test_go.py runs them, or:
//
//	strongroom dev --audit --subjects 'person/*/' -- go test

package strongroom

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
)

var testIndex = Index{"index/number", []byte(strings.Repeat("s", 32))}

func connect(t *testing.T) (*Client, context.Context) {
	if os.Getenv("STRONGROOM_DEV_DIR") == "" {
		t.Skip("not running under `strongroom dev`")
	}
	files := transport.TLSInfo{TrustedCAFile: os.Getenv("STRONGROOM_CACERT"), CertFile: os.Getenv("STRONGROOM_CERT"),
		KeyFile: os.Getenv("STRONGROOM_KEY")}
	client := must(New(clientv3.Config{Endpoints: []string{os.Getenv("STRONGROOM_ENDPOINTS")}, TLS: must(files.ClientConfig())}))
	t.Cleanup(func() { client.Close() })
	return client, t.Context()
}

func found(ctx context.Context, client *Client, value string, revision int64) (keys []string) {
	for record, err := range client.Lookup(ctx, Term{testIndex, value}, revision) {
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
	ctx = WithCorrelationID(WithPurpose(WithOnBehalfOf(WithOnBehalfOf(ctx, "other"), "dr-jones"), "care"), "trace-1")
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
		"true rest 4 dr-jones care")
	equal(t, string(must(client.GetAt(ctx, "plan", put.Time)).Kvs[0].Value), "rest")
	must(client.Compact(ctx, changes[0].Record.ModRevision))
	_, err := client.GetAt(ctx, "plan", put.Time)
	equal(t, errors.Is(err, rpctypes.ErrCompacted), true)
}

func TestIndexes(t *testing.T) {
	client, ctx := connect(t)
	var revision int64
	for i := range lookupPage + 1 {
		revision = must(client.PutIndexed(ctx, fmt.Sprintf("many/%02d", i), "v", []Term{{testIndex, "a"}, {testIndex, "a"}}))
	}
	must(client.PutIndexed(ctx, "many/00", "v", []Term{{testIndex, "b"}}))
	equal(t, must(client.DeleteIndexed(ctx, "many/01")), true)
	equal(t, len(found(ctx, client, "a", revision)), lookupPage+1)
	equal(t, len(found(ctx, client, "a", 0)), lookupPage-1)
	equal(t, count(ctx, client, must(Term{testIndex, "a"}.head())), lookupPage-1)
	must(client.Put(ctx, must(Term{testIndex, "b"}.head())+"many/02", "")) // an entry without a link
	equal(t, fmt.Sprint(found(ctx, client, "b", 0)), "[many/00]")
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(out []byte) (int, error) { return f(out) }

func TestBlobs(t *testing.T) {
	client, ctx := connect(t)
	data := pattern()
	info := must(client.PutBlob(ctx, "scan", bytes.NewReader(data)))
	blob := must(client.OpenBlob(ctx, "scan", 0))
	equal(t, blob.Info, info)
	_, err := client.PutBlob(ctx, "scan", io.MultiReader(bytes.NewReader(data), iotest.ErrReader(io.ErrUnexpectedEOF)))
	equal(t, err, io.ErrUnexpectedEOF)
	equal(t, count(ctx, client, "scan/"), 3)
	_, err = client.PutBlob(ctx, "scan", readerFunc(func([]byte) (int, error) {
		must(client.PutBlob(ctx, "scan", strings.NewReader("short")))
		return 0, io.EOF
	}))
	equal(t, err, ErrUploadExpired)
	equal(t, bytes.Equal(must(io.ReadAll(blob)), data), true)
	chunks := must(client.Get(ctx, "scan/", clientv3.WithPrefix())).Kvs
	equal(t, len(chunks), 1)
	short := must(client.OpenBlob(ctx, "scan", 0))
	must(client.Compact(ctx, must(client.Put(ctx, "other", "")).Header.Revision))
	equal(t, iotest.TestReader(short, []byte("short")), nil)
	_, err = blob.ReadAt(make([]byte, 1), 0)
	equal(t, err, rpctypes.ErrCompacted)
	must(client.Put(ctx, string(chunks[0].Key), "shirt"))
	_, err = io.ReadAll(must(client.OpenBlob(ctx, "scan", 0)))
	equal(t, err, ErrCorrupt)
	equal(t, must(client.DeleteBlob(ctx, "scan")), true)
	equal(t, count(ctx, client, "scan"), 0)
}

// A promotion can lose an acknowledged chunk and keep the marker.
func TestUploadWithLostChunk(t *testing.T) {
	client, ctx := connect(t)
	_, err := client.PutBlob(ctx, "scan", io.MultiReader(bytes.NewReader(make([]byte, chunkSize)),
		readerFunc(func([]byte) (int, error) {
			for count(ctx, client, "scan/") < 2 {
				time.Sleep(time.Millisecond)
			}
			keys := must(client.Get(ctx, "scan/", clientv3.WithPrefix(), clientv3.WithKeysOnly())).Kvs
			must(client.Delete(ctx, string(keys[1].Key)))
			return 0, io.EOF
		})))
	equal(t, err, ErrUploadExpired)
}

func TestErasure(t *testing.T) {
	client, ctx := connect(t)
	must(client.PutBlob(ctx, "person/1/letter", strings.NewReader("Dear patient")))
	revision := must(client.PutIndexed(ctx, "person/1/profile", "v", []Term{{testIndex, "1"}}))
	erasure := must(client.Erase(ctx, "person/1/", "requested"))
	equal(t, erasure.State == ErasureHidden && erasure.Due.After(time.Now()), true)
	equal(t, must(client.Erasure(ctx, "person/1/")), erasure)
	equal(t, len(found(ctx, client, "1", revision)), 0)
	_, err := client.OpenBlob(ctx, "person/1/letter", revision)
	equal(t, err, ErrNotFound)
	equal(t, client.CancelErasure(ctx, "person/1/", "a mistake"), nil)
	equal(t, must(client.Erasure(ctx, "person/1/")), Erasure{})
	equal(t, len(found(ctx, client, "1", 0)), 1)
}

// tests/clients/test_go.py writes "from-c" with libstrongroom before this test, and reads "from-go" after it.
func TestAcrossLanguages(t *testing.T) {
	client, ctx := connect(t)
	if os.Getenv("STRONGROOM_ACROSS_LANGUAGES") == "" {
		t.Skip("only tests/clients/test_go.py runs this")
	}
	equal(t, bytes.Equal(must(io.ReadAll(must(client.OpenBlob(ctx, "from-c/blob", 0)))), pattern()), true)
	equal(t, fmt.Sprint(found(ctx, client, "c", 0)), "[from-c/record]")
	must(client.PutBlob(ctx, "from-go/blob", bytes.NewReader(pattern())))
	must(client.PutIndexed(ctx, "from-c/record", "changed", []Term{{testIndex, "go"}}))
}
