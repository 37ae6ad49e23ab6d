// SPDX-License-Identifier: Apache-2.0

// This file defines an event that interrupts all work that has started before it.

package strongroom

import (
	"context"
	"sync"
)

// broadcast can fire any number of times. Its zero value is ready, and it is safe for concurrent use.
type broadcast struct {
	mutex  sync.Mutex
	ctx    context.Context
	cancel context.CancelFunc
}

// next returns a context that ends when the broadcast fires the next time.
func (b *broadcast) next() context.Context {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.ctx == nil {
		b.ctx, b.cancel = context.WithCancel(context.Background())
	}
	return b.ctx
}

// cancels returns a child of ctx that also ends at that time. Its resources are released when it ends.
func (b *broadcast) cancels(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(b.next(), cancel)
	context.AfterFunc(ctx, func() { stop() })
	return ctx, cancel
}

func (b *broadcast) fire() {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.ctx != nil {
		b.cancel()
		b.ctx = nil
	}
}
