// SPDX-License-Identifier: Apache-2.0

// This file prevents the upload of a used reader. It would yield only its rest, which would then replace a complete blob.

package strongroom

import (
	"bytes"
	"errors"
	"io"
)

// ErrPartlyRead means that the reader of an upload is not at its start, for example because its checksum was computed
// first. Seek to the start. To upload only the rest, state its Size in a [Content].
var ErrPartlyRead = errors.New("strongroom: the reader is not at its start: seek there, or state the size of the rest")

// useSource runs an upload of data. After a failure, the reader is at its previous position, or else closed if it can be.
func useSource(data io.Reader, upload func(Content) error) error {
	content := contentOf(data)
	if buffer, ok := content.Reader.(*bytes.Buffer); ok { // it cannot seek, so only a success consumes it
		content.Reader = bytes.NewReader(buffer.Bytes())
		err := upload(content)
		if err == nil {
			buffer.Reset()
		}
		return err
	}
	start, canSeek := seek(content.Reader, 0, io.SeekCurrent)
	if canSeek && start > 0 && content.Size == 0 {
		return ErrPartlyRead
	}
	err := upload(content)
	if err != nil && canSeek {
		_, canSeek = seek(content.Reader, start, io.SeekStart)
	}
	if closer, ok := content.Reader.(io.Closer); ok && err != nil && !canSeek {
		closer.Close() // its error must not replace that of the upload, which has the outcome
	}
	return err
}

// seek also fails for a reader that has the method in vain, such as the os.File of a pipe.
func seek(reader io.Reader, offset int64, whence int) (position int64, ok bool) {
	seeker, ok := reader.(io.Seeker)
	if !ok {
		return 0, false
	}
	position, err := seeker.Seek(offset, whence)
	return position, err == nil
}
