// SPDX-License-Identifier: Apache-2.0

// Command client uses a server through etcd's own Go client. Its arguments select which of the checks
// below to run. It prints "ok", or what went wrong.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// A machine that is busy takes long; this only bounds how long a failing run takes.
const timeout = 2 * time.Minute

func check(err error) {
	if err != nil {
		log.Output(2, err.Error())
		log.Fatal("failed")
	}
}

func expect(ok bool, what string) {
	if !ok {
		log.Output(2, "expected: "+what)
		log.Fatal("failed")
	}
}

// A range comes in messages, and they are the range.
func ranges(ctx context.Context, client *clientv3.Client) {
	for i := range 25 {
		_, err := client.Put(ctx, fmt.Sprintf("go/range/%02d", i), "value")
		check(err)
	}
	for _, options := range [][]clientv3.OpOption{{}, {clientv3.WithLimit(12)}, {clientv3.WithLimit(25)},
		{clientv3.WithKeysOnly()}, {clientv3.WithCountOnly()}, {clientv3.WithSerializable()}} {
		options = append(options, clientv3.WithPrefix())
		want, err := client.Get(ctx, "go/range/", options...)
		check(err)
		stream, err := client.GetStream(ctx, "go/range/", options...)
		check(err)
		got, err := clientv3.GetStreamToGetResponse(stream)
		check(err)
		expect(fmt.Sprint(got) == fmt.Sprint(want), fmt.Sprint("the same as ", want, ", not ", got))
	}
	stream, err := client.GetStream(ctx, "go/range/", clientv3.WithPrefix(), clientv3.WithRev(1<<40))
	check(err)
	_, err = clientv3.GetStreamToGetResponse(stream)
	expect(err == rpctypes.ErrFutureRev, fmt.Sprint("a future revision, not ", err))
}

func session(client *clientv3.Client) *concurrency.Session {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(60))
	check(err)
	return session
}

// Many add to one number under a lock, and none is lost.
func mutex(ctx context.Context, client *clientv3.Client) {
	const workers, rounds = 5, 4
	var all sync.WaitGroup
	for range workers {
		all.Go(func() {
			own := session(client)
			defer own.Close()
			lock := concurrency.NewMutex(own, "go/lock")
			for range rounds {
				check(lock.Lock(ctx))
				got, err := client.Get(ctx, "go/count")
				check(err)
				count := 0
				if len(got.Kvs) > 0 {
					fmt.Sscan(string(got.Kvs[0].Value), &count)
				}
				_, err = client.Put(ctx, "go/count", fmt.Sprint(count+1))
				check(err)
				check(lock.Unlock(ctx))
			}
		})
	}
	all.Wait()
	got, err := client.Get(ctx, "go/count")
	check(err)
	expect(string(got.Kvs[0].Value) == fmt.Sprint(workers*rounds), "each worker counted")
}

// Who holds a lock and loses its session loses the lock.
func lostSession(ctx context.Context, client *clientv3.Client) {
	holder, waiter := session(client), session(client)
	defer waiter.Close()
	check(concurrency.NewMutex(holder, "go/lost").Lock(ctx))
	lock := concurrency.NewMutex(waiter, "go/lost")
	expect(lock.TryLock(ctx) == concurrency.ErrLocked, "the lock is held")
	_, err := client.Revoke(ctx, holder.Lease())
	check(err)
	check(lock.Lock(ctx))
	select {
	case <-holder.Done():
	case <-ctx.Done():
		check(ctx.Err())
	}
}

// One leads, the next one follows when it resigns, and who observes sees both.
func election(ctx context.Context, client *clientv3.Client) {
	first, second := session(client), session(client)
	defer first.Close()
	defer second.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	one, two := concurrency.NewElection(first, "go/election"), concurrency.NewElection(second, "go/election")
	check(one.Campaign(ctx, "one"))
	seen := two.Observe(ctx)
	expect(string((<-seen).Kvs[0].Value) == "one", "the first one leads")
	elected := make(chan error)
	go func() { elected <- two.Campaign(ctx, "two") }()
	check(one.Proclaim(ctx, "still one"))
	expect(string((<-seen).Kvs[0].Value) == "still one", "a proclamation")
	check(one.Resign(ctx))
	check(<-elected)
	expect(string((<-seen).Kvs[0].Value) == "two", "the second one leads")
	leader, err := one.Leader(ctx)
	check(err)
	expect(string(leader.Kvs[0].Value) == "two", "all know that")
}

// Transfers between accounts keep the sum.
func transactions(ctx context.Context, client *clientv3.Client) {
	var all sync.WaitGroup
	for _, account := range []string{"go/a", "go/b"} {
		_, err := client.Put(ctx, account, strings.Repeat("x", 50))
		check(err)
	}
	for range 4 {
		all.Go(func() {
			for range 5 {
				_, err := concurrency.NewSTM(client, func(stm concurrency.STM) error {
					from, to := stm.Get("go/a"), stm.Get("go/b")
					stm.Put("go/a", from[1:])
					stm.Put("go/b", to+"x")
					return nil
				}, concurrency.WithAbortContext(ctx))
				check(err)
			}
		})
	}
	all.Wait()
	got, err := client.Get(ctx, "go/b")
	check(err)
	expect(len(got.Kvs[0].Value) == 70, "all transfers arrived")
}

func main() {
	endpoints := flag.String("endpoints", "", "with commas between them")
	ca := flag.String("ca", "", "certificate of the authority; none: without TLS")
	certificate := flag.String("cert", "", "certificate of the client")
	key := flag.String("key", "", "its key")
	flag.Parse()
	log.SetFlags(log.Lshortfile)

	config := clientv3.Config{Endpoints: strings.Split(*endpoints, ","), DialTimeout: timeout}
	if *ca != "" {
		tls := transport.TLSInfo{TrustedCAFile: *ca, CertFile: *certificate, KeyFile: *key}
		var err error
		config.TLS, err = tls.ClientConfig()
		check(err)
	}
	client, err := clientv3.New(config)
	check(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	checks := map[string]func(context.Context, *clientv3.Client){
		"ranges": ranges, "mutex": mutex, "lost-session": lostSession, "election": election,
		"transactions": transactions}
	for _, name := range flag.Args() {
		checks[name](ctx, client)
	}
	fmt.Println("ok")
}
