// SPDX-License-Identifier: Apache-2.0

package strongroom

import (
	"encoding/hex"
	"encoding/json"
	"os"
	"slices"
	"testing"
)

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

func TestSharedVectors(t *testing.T) {
	var vectors struct {
		Blobs []struct {
			Key, ID, Data, Marker string
			ChunkSize             uint32   `json:"chunk_size"`
			ChunkKeys             []string `json:"chunk_keys"`
			Manifest              string   `json:"manifest_hex"`
			Digest                string   `json:"digest_hex"`
		}
		InvalidManifests []string `json:"invalid_manifests_hex"`
		InvalidKeys      []string `json:"invalid_keys"`
	}
	equal(t, json.Unmarshal(must(os.ReadFile("../../docs/formats/vectors.json")), &vectors), nil)
	equal(t, len(vectors.Blobs)*len(vectors.InvalidManifests)*len(vectors.InvalidKeys) > 0, true)
	for _, v := range vectors.Blobs {
		m := &manifest{id: [16]byte(must(hex.DecodeString(v.ID))), chunkSize: v.ChunkSize}
		var keys []string
		for chunk := range slices.Chunk([]byte(v.Data), int(v.ChunkSize)) {
			keys = append(keys, m.chunkKey(v.Key, m.add(chunk)))
		}
		equal(t, slices.Equal(keys, v.ChunkKeys), true)
		equal(t, m.marker(v.Key), v.Marker)
		equal(t, hex.EncodeToString(m.encode()), v.Manifest)
		info := must(decodeManifest(m.encode())).info(0)
		equal(t, info, BlobInfo{int64(len(v.Data)), 0, [32]byte(must(hex.DecodeString(v.Digest)))})
	}
	for _, text := range vectors.InvalidManifests {
		_, err := decodeManifest(must(hex.DecodeString(text)))
		equal(t, err, ErrNotBlob)
	}
	for _, key := range vectors.InvalidKeys {
		equal(t, isValidKey(key), false)
	}
}
