// SPDX-License-Identifier: Apache-2.0

// This file implements the manifest, reading, and deletion of docs/formats/blob.md.

package strongroom

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	manifestMagic = "SRBLOB1\n"
	manifestHead  = 36
	chunkSize     = 1 << 20
	chunkSizeMax  = 4 << 20
	chunksMax     = 32768
)

var (
	ErrNotFound      = errors.New("strongroom: the blob does not exist, or has been erased")
	ErrNotBlob       = errors.New("strongroom: the record is not a blob")
	ErrCorrupt       = errors.New("strongroom: a chunk of the blob does not match its digest")
	ErrUploadExpired = errors.New("strongroom: the upload has expired, or another client has replaced the blob")
)

// BlobInfo describes a committed blob.
type BlobInfo struct {
	Size        int64
	ModRevision int64
	Digest      [sha256.Size]byte // the SHA-256 of the SHA-256 hashes of its chunks
}

type manifest struct {
	id        [16]byte
	size      uint64
	chunkSize uint32
	hashes    []byte
}

func (m *manifest) marker(key string) string { return fmt.Sprintf("%s%s%x/", key, blobInfix, m.id) }

func (m *manifest) chunkKey(key string, number int64) string {
	return fmt.Sprintf("%s%08x", m.marker(key), number)
}

// add appends a chunk, and returns its number.
func (m *manifest) add(chunk []byte) int64 {
	hash := sha256.Sum256(chunk)
	m.hashes, m.size = append(m.hashes, hash[:]...), m.size+uint64(len(chunk))
	return int64(len(m.hashes)/sha256.Size - 1)
}

func (m *manifest) info(revision int64) BlobInfo {
	return BlobInfo{int64(m.size), revision, sha256.Sum256(m.hashes)}
}

func (m *manifest) encode() []byte {
	value := binary.BigEndian.AppendUint64(append([]byte(manifestMagic), m.id[:]...), m.size)
	return append(binary.BigEndian.AppendUint32(value, m.chunkSize), m.hashes...)
}

func decodeManifest(value []byte) (*manifest, error) {
	if len(value) < manifestHead || !bytes.HasPrefix(value, []byte(manifestMagic)) {
		return nil, ErrNotBlob
	}
	m := &manifest{[16]byte(value[8:]), binary.BigEndian.Uint64(value[24:]), binary.BigEndian.Uint32(value[32:]),
		value[manifestHead:]}
	chunk := uint64(m.chunkSize)
	if chunk == 0 || chunk > chunkSizeMax || m.size > chunk*chunksMax ||
		uint64(len(m.hashes)) != (m.size+chunk-1)/chunk*sha256.Size {
		return nil, ErrNotBlob
	}
	return m, nil
}

// Blob reads verified bytes with Read, Seek, and ReadAt. It buffers one chunk, and needs no Close.
type Blob struct {
	*io.SectionReader
	Info BlobInfo
}

// OpenBlob opens the blob at key as of a revision (0: the newest). Later changes to the key do not affect it, until
// the history is compacted. Its reads use ctx.
func (c *Client) OpenBlob(ctx context.Context, key string, revision int64) (*Blob, error) {
	if !isValidKey(key) {
		return nil, ErrInvalidKey
	}
	response, err := c.Get(ctx, key, clientv3.WithRev(revision))
	if err != nil {
		return nil, err
	}
	if len(response.Kvs) == 0 {
		return nil, ErrNotFound
	}
	m, err := decodeManifest(response.Kvs[0].Value)
	if err != nil {
		return nil, err
	}
	reader := &chunkReader{ctx: ctx, client: c, key: key, manifest: m, revision: cmp.Or(revision, response.Header.Revision)}
	return &Blob{io.NewSectionReader(reader, 0, int64(m.size)), m.info(response.Kvs[0].ModRevision)}, nil
}

type chunkReader struct {
	ctx      context.Context
	client   *Client
	key      string
	manifest *manifest

	mutex    sync.Mutex
	revision int64 // 0 once it has been compacted
	number   int64
	chunk    []byte
}

// ReadAt is called only for ranges within the blob.
func (r *chunkReader) ReadAt(out []byte, offset int64) (int, error) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	size := int64(r.manifest.chunkSize)
	for done := 0; done < len(out); {
		at := offset + int64(done)
		if r.chunk == nil || r.number != at/size {
			if err := r.load(at / size); err != nil {
				return done, err
			}
		}
		done += copy(out[done:], r.chunk[at%size:])
	}
	return len(out), nil
}

func (r *chunkReader) load(number int64) error {
	m := r.manifest
	response, err := r.client.Get(r.ctx, m.chunkKey(r.key, number), clientv3.WithRev(r.revision))
	switch {
	case errors.Is(err, rpctypes.ErrCompacted) && r.revision != 0:
		r.revision = 0
		return r.load(number)
	case err != nil:
		return err
	case len(response.Kvs) == 0 && r.revision == 0:
		return rpctypes.ErrCompacted
	case len(response.Kvs) == 0:
		return ErrNotFound
	}
	chunk := response.Kvs[0].Value
	if uint64(len(chunk)) != min(uint64(m.chunkSize), m.size-uint64(number)*uint64(m.chunkSize)) ||
		sha256.Sum256(chunk) != [sha256.Size]byte(m.hashes[number*sha256.Size:]) {
		return ErrCorrupt
	}
	r.number, r.chunk = number, chunk
	return nil
}

// DeleteBlob deletes the blob at key, aborts uploads to it, and reports whether it existed.
func (c *Client) DeleteBlob(ctx context.Context, key string) (bool, error) {
	if !isValidKey(key) {
		return false, ErrInvalidKey
	}
	response, err := c.Txn(ctx).Then(clientv3.OpDelete(key), clientv3.OpDelete(key+blobInfix, clientv3.WithPrefix())).Commit()
	return err == nil && response.Responses[0].GetResponseDeleteRange().GetDeleted() > 0, err
}
