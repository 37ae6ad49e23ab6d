// SPDX-License-Identifier: Apache-2.0

// This file implements docs/formats/index.md.

package strongroom

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"regexp"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	blobInfix  = "/.sr-blob/"
	linkInfix  = "/.sr-index/"
	entryInfix = "/.sr-entry/"
	termsMax   = 16
	lookupPage = 64
)

// ErrInvalidKey means that the key of a blob or an indexed record, or the name of an index, is empty or reserved.
var ErrInvalidKey = errors.New("strongroom: the key or name is empty or reserved")

// IsReserved reports whether key belongs to a blob's chunks or to an index. Skip such keys in a listing.
func IsReserved(key string) bool {
	return strings.Contains(key, blobInfix) || strings.Contains(key, linkInfix) || strings.Contains(key, entryInfix)
}

func isValidKey(key string) bool { return key != "" && !IsReserved(key+"/") }

// Index finds records by a second field. It stores only keyed hashes, and is erased with the record's subject.
type Index struct {
	Name   string // such as "index/nhs"
	Secret []byte // 32 or more random bytes; store them outside the cluster
}

// String omits the secret.
func (x Index) String() string { return x.Name }

// Term is a value by which an index finds a record.
type Term struct {
	Index Index
	Value string
}

// head returns the prefix of the term's entries.
func (t Term) head() (string, error) {
	if !isValidKey(t.Index.Name) {
		return "", ErrInvalidKey
	}
	if len(t.Index.Secret) < 32 {
		return "", errors.New("strongroom: the secret of an index must have at least 32 bytes")
	}
	mac := hmac.New(sha256.New, t.Index.Secret)
	mac.Write(binary.BigEndian.AppendUint32(nil, uint32(len(t.Index.Name))))
	mac.Write([]byte(t.Index.Name + t.Value))
	return fmt.Sprintf("%s%s%x/", t.Index.Name, entryInfix, mac.Sum(nil)[:16]), nil
}

// PutIndexed writes a record, and makes terms the only values by which indexes find it, in one transaction. It returns
// the revision. The only option is WithLease. To resolve an unknown outcome, read the record; [Repeat] does not apply.
func (c *Client) PutIndexed(ctx context.Context, key, value string, terms []Term,
	options ...clientv3.OpOption) (int64, error) {
	if len(terms) > termsMax {
		return 0, fmt.Errorf("strongroom: a record has at most %d terms", termsMax)
	}
	ops, heads := []clientv3.Op{clientv3.OpPut(key, value, options...)}, map[string]bool{}
	for _, term := range terms {
		head, err := term.head()
		if err != nil {
			return 0, err
		}
		if !heads[head] {
			heads[head] = true
			ops = append(ops, clientv3.OpPut(head+key, "", options...), clientv3.OpPut(key+linkInfix+head, "", options...))
		}
	}
	response, err := c.replaceTerms(ctx, key, ops, heads)
	if err != nil {
		return 0, err
	}
	return response.Header.Revision, nil
}

// DeleteIndexed deletes a record and its terms, and reports whether it existed. [Repeat] does not apply.
func (c *Client) DeleteIndexed(ctx context.Context, key string) (bool, error) {
	response, err := c.replaceTerms(ctx, key, []clientv3.Op{clientv3.OpDelete(key)}, nil)
	return err == nil && response.Responses[0].GetResponseDeleteRange().GetDeleted() > 0, err
}

// replaceTerms runs ops, and deletes the record's terms that are not in kept.
func (c *Client) replaceTerms(ctx context.Context, key string, ops []clientv3.Op,
	kept map[string]bool) (*clientv3.TxnResponse, error) {
	if !isValidKey(key) {
		return nil, ErrInvalidKey
	}
	if err := c.checkUnwrapped(); err != nil { // an erasure finds the entries by the names in the links
		return nil, err
	}
	prefix := key + linkInfix
	for {
		links, err := c.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		if err != nil {
			return nil, err
		}
		all := ops[:len(ops):len(ops)]
		for _, link := range links.Kvs {
			head := string(link.Key[len(prefix):])
			if !kept[head] {
				all = append(all, clientv3.OpDelete(string(link.Key)))
			}
			if !kept[head] && entryHead.MatchString(head) { // a forged link must not delete another record
				all = append(all, clientv3.OpDelete(head+key))
			}
		}
		unchanged := clientv3.Compare(clientv3.ModRevision(prefix), "<", links.Header.Revision+1).WithPrefix()
		response, err := c.Txn(ctx).If(unchanged).Then(all...).Commit()
		if err != nil || response.Succeeded {
			return response, err
		}
	}
}

var entryHead = regexp.MustCompile(`/\.sr-entry/[0-9a-f]{32}/$`)

// Lookup yields the records that have term, in key order and at one revision (0: the newest). It ends after an error.
func (c *Client) Lookup(ctx context.Context, term Term, revision int64) iter.Seq2[*mvccpb.KeyValue, error] {
	return func(yield func(*mvccpb.KeyValue, error) bool) {
		head, err := term.head()
		err = cmp.Or(err, c.checkUnwrapped())
		page := lookup{head: head, from: head, revision: revision}
		for err == nil && page.from != "" {
			var records []*mvccpb.KeyValue
			records, err = page.next(ctx, c)
			for _, record := range records {
				if !yield(record, nil) {
					return
				}
			}
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

type lookup struct {
	head     string
	from     string // the first entry of the next page; empty after the last
	revision int64
}

func (l *lookup) next(ctx context.Context, c *Client) ([]*mvccpb.KeyValue, error) {
	entries, err := c.Get(ctx, l.from, clientv3.WithRange(clientv3.GetPrefixRangeEnd(l.head)), clientv3.WithKeysOnly(),
		clientv3.WithLimit(lookupPage), clientv3.WithRev(l.revision))
	if err != nil {
		return nil, err
	}
	l.from, l.revision = "", cmp.Or(l.revision, entries.Header.Revision)
	var ops []clientv3.Op
	for _, entry := range entries.Kvs {
		if key, at := string(entry.Key[len(l.head):]), clientv3.WithRev(l.revision); isValidKey(key) {
			ops = append(ops, clientv3.OpGet(key+linkInfix+l.head, at), clientv3.OpGet(key, at))
		}
		if entries.More {
			l.from = string(entry.Key) + "\x00"
		}
	}
	if len(ops) == 0 {
		return nil, nil
	}
	found, err := c.Txn(idempotent(ctx)).Then(ops...).Commit()
	if err != nil {
		return nil, err
	}
	var records []*mvccpb.KeyValue
	for i := 0; i+1 < len(found.Responses); i += 2 {
		if len(found.Responses[i].GetResponseRange().GetKvs()) > 0 {
			records = append(records, found.Responses[i+1].GetResponseRange().GetKvs()...)
		}
	}
	return records, nil
}
