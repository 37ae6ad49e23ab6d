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
	if err := c.putChunks(ctx, key, m, data); err != nil {
		return BlobInfo{}, err
	}
	revision, err := c.ifExists(ctx, marker, clientv3.OpPut(key, string(m.encode())),
		clientv3.OpDelete(key+blobInfix, clientv3.WithRange(marker+"0")),
		clientv3.OpDelete(clientv3.GetPrefixRangeEnd(marker), clientv3.WithRange(clientv3.GetPrefixRangeEnd(key+blobInfix))))
	if err != nil {
		return BlobInfo{}, err
	}
	return m.info(revision), nil
}

// revoke also works after ctx is done. If it fails, the lease expires.
func (c *Client) revoke(ctx context.Context, lease clientv3.LeaseID) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	c.Revoke(idempotent(ctx), lease)
}

func (c *Client) ifExists(ctx context.Context, marker string, ops ...clientv3.Op) (int64, error) {
	response, err := c.Txn(ctx).If(clientv3.Compare(clientv3.Version(marker), ">", 0)).Then(ops...).Commit()
	if err != nil {
		return 0, err
	}
	if !response.Succeeded {
		return 0, ErrUploadExpired
	}
	return response.Header.Revision, nil
}

// putChunks adds the chunks to m, and returns when all are acknowledged.
func (c *Client) putChunks(ctx context.Context, key string, m *manifest, data io.Reader) error {
	ctx, fail := context.WithCancelCause(idempotent(ctx))
	defer fail(nil)
	var running sync.WaitGroup
	slots, buffer, marker := make(chan struct{}, chunksInFlight), make([]byte, m.chunkSize), m.marker(key)
	for isLast := false; !isLast && ctx.Err() == nil; {
		size, err := fill(data, buffer)
		isLast = err == io.EOF
		if err != nil && !isLast {
			fail(err)
		} else if size > 0 && m.size == uint64(m.chunkSize)*chunksMax {
			fail(errors.New("strongroom: a blob has at most 32 GiB"))
		} else if size > 0 {
			put := clientv3.OpPut(m.chunkKey(key, m.add(buffer[:size])), string(buffer[:size]))
			slots <- struct{}{}
			running.Go(func() {
				if _, err := c.ifExists(ctx, marker, put); err != nil {
					fail(err)
				}
				<-slots
			})
		}
	}
	running.Wait()
	return context.Cause(ctx)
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
