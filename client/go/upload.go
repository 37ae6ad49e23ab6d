// SPDX-License-Identifier: Apache-2.0

// This file implements uploads, and the operations that put a blob.

package strongroom

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"
)

const (
	chunksInFlight = 4
	sourceMarker   = "strongroom-blob-source:"
)

// Content is the data of a blob with what its upload declares. Pass it to [Client.PutBlob] or [Client.UploadBlob] as the
// reader.
type Content struct {
	io.Reader
	// In bytes. With a size, a blob that cannot fit fails before any data is sent, and one with more or less data is
	// never published. If it is 0, it is taken from a regular file, a bytes.Reader, a bytes.Buffer, or a strings.Reader.
	Size      int64
	MediaType string // such as "application/pdf"; may be empty
}

func contentOf(data io.Reader) Content {
	content := Content{Reader: data}
	switch data := data.(type) {
	case Content:
		content = data
	case *Content:
		content = *data
	}
	return content
}

// bytesLeft returns 0 if the size is unknown. Like net/http, it trusts only known types, because Len can mean anything.
func bytesLeft(data io.Reader) int64 {
	switch data := data.(type) {
	case *bytes.Reader:
		return int64(data.Len())
	case *strings.Reader:
		return int64(data.Len())
	case *os.File:
		info, statErr := data.Stat()
		at, seekErr := data.Seek(0, io.SeekCurrent)
		if statErr == nil && seekErr == nil && info.Mode().IsRegular() {
			return max(info.Size()-at, 0)
		}
	}
	return 0
}

// PutBlob uploads data, publishes it, and returns the revision. To use [Repeat], call [Client.UploadBlob] and Do.
func (c *Client) PutBlob(ctx context.Context, key string, data io.Reader) (revision int64, err error) {
	err = useSource(data, func(content Content) error {
		publish, err := c.upload(ctx, key, content, nil)
		if err != nil {
			return err
		}
		response, err := c.Do(ctx, publish)
		if err == nil {
			revision = response.Put().Header.Revision
		}
		return err
	})
	return revision, err
}

// UploadBlob uploads data, of up to 32 GiB, with constant memory. It returns the put that publishes the blob at key,
// for Do or a transaction within ten minutes. The options are WithLease and WithPrevKV.
//
// A reader that can seek must be at its start: see [ErrPartlyRead]. A failure leaves it there, and leaves a bytes.Buffer
// unchanged. Any other reader serves only one upload, and a failure closes it if it is an io.Closer.
func (c *Client) UploadBlob(ctx context.Context, key string, data io.Reader,
	options ...clientv3.OpOption) (publish clientv3.Op, err error) {
	err = useSource(data, func(content Content) (err error) {
		publish, err = c.upload(ctx, key, content, options)
		return err
	})
	return publish, err
}

func (c *Client) upload(ctx context.Context, key string, content Content, options []clientv3.OpOption) (clientv3.Op, error) {
	content.Size = cmp.Or(content.Size, bytesLeft(content.Reader))
	created, err := callBlob[wireBlobUploadResponse](ctx, c, methodBlobCreate,
		&wireBlobUploadRequest{Key: []byte(key), Size: content.Size, MediaType: content.MediaType})
	if err != nil {
		return clientv3.Op{}, err
	}
	upload := &wireBlobUploadRequest{Key: []byte(key), Upload: created.Upload}
	size, err := c.writeChunks(ctx, upload, content.Reader)
	if err == nil && size < content.Size {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
		defer cancel()
		callBlob[wireBlobUploadResponse](ctx, c, methodBlobAbort, upload) // if this fails, the upload expires
		return clientv3.Op{}, err
	}
	return opPutBlob(key, &wireBlobSource{Upload: created.Upload, Size: size}, options), nil
}

// OpCopyBlob returns a put of the blob that source had before the transaction. No data is copied.
func (c *Client) OpCopyBlob(source, key string, options ...clientv3.OpOption) clientv3.Op {
	return opPutBlob(key, &wireBlobSource{Copy: []byte(source)}, options)
}

// OpMoveBlob returns a nested transaction that copies the blob, and deletes source.
func (c *Client) OpMoveBlob(source, key string, options ...clientv3.OpOption) clientv3.Op {
	return clientv3.OpTxn(nil, []clientv3.Op{c.OpCopyBlob(source, key, options...), clientv3.OpDelete(source)}, nil)
}

// An Op has no field for the source. It travels to the interceptor as a value with IgnoreValue, which no valid put
// has, so an application's data is never mistaken for it. The value repeats the key, to detect a wrapper such as a
// namespace, which changes the key but not the source.
func opPutBlob(key string, source *wireBlobSource, options []clientv3.OpOption) clientv3.Op {
	value := appendPut(markerFor([]byte(key)), &wirePutRequest{Blob: source})
	return clientv3.OpPut(key, string(value), append(slices.Clip(options), clientv3.WithIgnoreValue())...)
}

func markerFor(key []byte) []byte {
	return appendPut([]byte(sourceMarker), &wirePutRequest{Key: key})
}

// appendPut cannot fail, because only an invalid string fails to encode, and the message has none.
func appendPut(out []byte, put *wirePutRequest) []byte {
	out, _ = proto.MarshalOptions{}.MarshalAppend(out, put)
	return out
}

func setBlobSources(request any) error {
	switch request := request.(type) {
	case *pb.PutRequest:
		if request.GetIgnoreValue() && bytes.HasPrefix(request.Value, []byte(sourceMarker)) {
			source, sameKey := bytes.CutPrefix(request.Value, markerFor(request.Key))
			if !sameKey {
				return ErrWrapped
			}
			request.Value, request.IgnoreValue = nil, false
			request.ProtoReflect().SetUnknown(source)
		}
	case *pb.TxnRequest:
		for _, op := range slices.Concat(request.GetSuccess(), request.GetFailure()) {
			if err := cmp.Or(setBlobSources(op.GetRequestPut()), setBlobSources(op.GetRequestTxn())); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeChunks returns when all are acknowledged.
func (c *Client) writeChunks(ctx context.Context, upload *wireBlobUploadRequest, data io.Reader) (total int64, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var running sync.WaitGroup
	slots, buffer := make(chan struct{}, chunksInFlight), make([]byte, chunkSize)
	for err == nil && ctx.Err() == nil {
		var size int
		if size, err = fill(data, buffer); err != nil && err != io.EOF {
			fail(err)
		} else if size > 0 {
			request := &wireBlobUploadRequest{Key: upload.Key, Upload: upload.Upload, Offset: total, Data: bytes.Clone(buffer[:size])}
			total += int64(size)
			slots <- struct{}{}
			running.Go(func() {
				if _, err := callBlob[wireBlobUploadResponse](ctx, c, methodBlobWrite, request); err != nil {
					fail(err)
				}
				<-slots
			})
		}
	}
	running.Wait()
	return total, context.Cause(ctx)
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
