// SPDX-License-Identifier: Apache-2.0

// This file implements the upload of docs/formats/blob.md.

package strongroom

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	uploadTTLSeconds = 60
	chunksInFlight   = 4
)

// PutBlob stores data, of up to 32 GiB, at key with constant memory. The key changes atomically at the end. After an
// error, the cluster removes the chunks. To resolve an unknown outcome, open the blob; [Repeat] does not apply.
func (c *Client) PutBlob(ctx context.Context, key string, data io.Reader) (BlobInfo, error) {
	if !isValidKey(key) {
		return BlobInfo{}, ErrInvalidKey
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lease, err := c.Grant(idempotent(ctx), uploadTTLSeconds) // an unused lease expires
	if err != nil {
		return BlobInfo{}, err
	}
	defer c.revoke(ctx, lease.ID)
	renewals, err := c.KeepAlive(ctx, lease.ID)
	if err != nil {
		return BlobInfo{}, err
	}
	go func() {
		for range renewals {
		}
	}()
	m := &manifest{chunkSize: chunkSize}
	rand.Read(m.id[:])
	marker := m.marker(key)
	// This put needs its request ID: a late duplicate could restore a marker that another commit has deleted.
	if _, err := c.Put(ctx, marker, "", clientv3.WithLease(lease.ID)); err != nil {
		if unknown := new(OutcomeUnknownError); errors.As(err, &unknown) {
			err = clientv3.ContextError(ctx, unknown.Cause) // the blob has not changed
		}
		return BlobInfo{}, err
	}
	last, err := c.putChunks(ctx, key, m, data)
	if err != nil {
		return BlobInfo{}, err
	}
	complete := []clientv3.Cmp{exists(marker)}
	if last.revision != 0 {
		complete = append(complete, clientv3.Compare(clientv3.ModRevision(last.key), ">", last.revision-1))
	}
	header, err := c.writeIf(ctx, complete, clientv3.OpPut(key, string(m.encode())),
		clientv3.OpDelete(key+blobInfix, clientv3.WithRange(marker+"0")),
		clientv3.OpDelete(clientv3.GetPrefixRangeEnd(marker), clientv3.WithRange(clientv3.GetPrefixRangeEnd(key+blobInfix))))
	if err != nil {
		return BlobInfo{}, err
	}
	return m.info(header.Revision), nil
}

// revoke also works after ctx is done. If it fails, the lease expires.
func (c *Client) revoke(ctx context.Context, lease clientv3.LeaseID) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	c.Revoke(idempotent(ctx), lease)
}

func exists(marker string) clientv3.Cmp {
	return clientv3.Compare(clientv3.Version(marker), ">", 0)
}

func (c *Client) writeIf(ctx context.Context, conditions []clientv3.Cmp, ops ...clientv3.Op) (*pb.ResponseHeader, error) {
	response, err := c.Txn(ctx).If(conditions...).Then(ops...).Commit()
	if err != nil {
		return nil, err
	}
	if !response.Succeeded {
		return nil, ErrUploadExpired
	}
	return response.Header, nil
}

// lastChunk is the chunk with the highest revision. A promotion can lose the end of the log, but a cluster that has this
// chunk has all that the same cluster acknowledged before it.
type lastChunk struct {
	mutex     sync.Mutex
	key       string
	revision  int64
	clusterID uint64
}

func (last *lastChunk) add(key string, header *pb.ResponseHeader) error {
	last.mutex.Lock()
	defer last.mutex.Unlock()
	if last.revision != 0 && header.ClusterId != last.clusterID {
		return ErrUploadExpired
	}
	if header.Revision > last.revision {
		last.key, last.revision, last.clusterID = key, header.Revision, header.ClusterId
	}
	return nil
}

// putChunks adds the chunks to m, and returns when all are acknowledged.
func (c *Client) putChunks(ctx context.Context, key string, m *manifest, data io.Reader) (*lastChunk, error) {
	ctx, fail := context.WithCancelCause(idempotent(ctx))
	defer fail(nil)
	var running sync.WaitGroup
	last := new(lastChunk)
	slots, buffer, marker := make(chan struct{}, chunksInFlight), make([]byte, m.chunkSize), m.marker(key)
	for isLast := false; !isLast && ctx.Err() == nil; {
		size, err := fill(data, buffer)
		isLast = err == io.EOF
		if err != nil && !isLast {
			fail(err)
		} else if size > 0 && m.size == uint64(m.chunkSize)*chunksMax {
			fail(errors.New("strongroom: a blob has at most 32 GiB"))
		} else if size > 0 {
			chunkKey := m.chunkKey(key, m.add(buffer[:size]))
			put := clientv3.OpPut(chunkKey, string(buffer[:size]))
			slots <- struct{}{}
			running.Go(func() {
				header, err := c.writeIf(ctx, []clientv3.Cmp{exists(marker)}, put)
				if err == nil {
					err = last.add(chunkKey, header)
				}
				if err != nil {
					fail(err)
				}
				<-slots
			})
		}
	}
	running.Wait()
	return last, context.Cause(ctx)
}

// fill is like io.ReadFull, but does not confuse the end with a source that fails with io.ErrUnexpectedEOF, such as
// a truncated HTTP body.
func fill(data io.Reader, buffer []byte) (size int, err error) {
	for size < len(buffer) && err == nil {
		var more int
		more, err = data.Read(buffer[size:])
		size += more
	}
	return size, err
}
