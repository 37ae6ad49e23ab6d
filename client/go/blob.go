// SPDX-License-Identifier: Apache-2.0

// This file implements the reads of proto/blob.proto.

package strongroom

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"
)

const chunkSize = 1 << 20

// The errors of blobs.
var (
	ErrNotFound      = sentinel(reasonBlobNotFound, NotApplied, "strongroom: blob not found")
	ErrNotBlob       = sentinel(reasonNotABlob, NotApplied, "strongroom: the record is not a blob")
	ErrUploadExpired = sentinel(reasonUploadNotFound, NotApplied, "strongroom: the upload is closed or expired, or belongs to another user or key")
)

// IsBlob reports whether a record's value only describes a blob, which [Client.OpenBlob] reads.
func IsBlob(value []byte) bool { return bytes.HasPrefix(value, []byte("strongroom-blob:1 size=")) }

func blobError(err error) error {
	for _, known := range []error{ErrNotFound, ErrNotBlob, ErrUploadExpired} {
		if err != nil && hasReason(err, Info(known).Reason) {
			return known
		}
	}
	return err
}

func callBlob[Response any](ctx context.Context, c *Client, method string, request proto.Message) (*Response, error) {
	response, err := callWithKeys[Response](idempotent(ctx), c, method, request)
	return response, clientv3.ContextError(ctx, blobError(err))
}

// Blob reads with Read, Seek, and ReadAt. It buffers one chunk, and needs no Close.
type Blob struct {
	*io.SectionReader
	ModRevision int64
	Digest      []byte // the SHA-256 of the SHA-256 hashes of its chunks
	MediaType   string // empty if the upload had none
}

// OpenBlob opens the blob at key as of a revision (0: the newest). Later changes to the key do not affect it, until
// the history is compacted. Its reads use ctx.
func (c *Client) OpenBlob(ctx context.Context, key string, revision int64) (*Blob, error) {
	info, err := callBlob[wireBlobReadResponse](ctx, c, methodBlobRead, &wireBlobReadRequest{Key: []byte(key), Revision: revision})
	if err != nil {
		return nil, err
	}
	reader := &chunkReader{load: func(offset int64) ([]byte, error) {
		request := &wireBlobReadRequest{Key: []byte(key), Revision: info.ModRevision, Offset: offset, Limit: chunkSize}
		response, err := callBlob[wireBlobReadResponse](ctx, c, methodBlobRead, request)
		return response.GetData(), err
	}}
	return &Blob{io.NewSectionReader(reader, 0, info.Size), info.ModRevision, info.Digest, info.MediaType}, nil
}

type chunkReader struct {
	load   func(offset int64) ([]byte, error)
	mutex  sync.Mutex
	offset int64
	chunk  []byte
}

// ReadAt is called only for ranges within the blob.
func (r *chunkReader) ReadAt(out []byte, offset int64) (int, error) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	for done := 0; done < len(out); {
		at := offset + int64(done)
		if at < r.offset || at >= r.offset+int64(len(r.chunk)) {
			chunk, err := r.load(at)
			if len(chunk) == 0 {
				return done, cmp.Or(err, io.ErrUnexpectedEOF)
			}
			r.offset, r.chunk = at, chunk
		}
		done += copy(out[done:], r.chunk[at-r.offset:])
	}
	return len(out), nil
}
