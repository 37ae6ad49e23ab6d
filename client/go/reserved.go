// SPDX-License-Identifier: Apache-2.0

// This file recognizes the keys of chunks.

package strongroom

import (
	"errors"
	"strings"
)

const blobInfix = "/.sr-blob/"

// ErrInvalidKey means that the key of a blob is empty or reserved.
var ErrInvalidKey = errors.New("strongroom: the key is empty or reserved")

// IsReserved reports whether key belongs to a blob's chunks. Skip such keys in a listing.
func IsReserved(key string) bool { return strings.Contains(key, blobInfix) }

func isValidKey(key string) bool { return key != "" && !IsReserved(key+"/") }
