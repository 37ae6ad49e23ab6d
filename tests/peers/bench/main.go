// SPDX-License-Identifier: Apache-2.0

// Command bench is clientv3's part of tests/bench/client, which describes its output.
//
//	bench put|get OUTSTANDING SECONDS
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
)

var (
	keys  [1000]string
	value = strings.Repeat("v", 256)
)

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func cpu() time.Duration {
	var usage syscall.Rusage
	must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func call(client *clientv3.Client, isPut bool, key string) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if isPut {
		must(client.Put(ctx, key, value))
	} else if len(must(client.Get(ctx, key)).Kvs[0].Value) != len(value) {
		log.Fatal("a wrong value")
	}
}

func measure(client *clientv3.Client, isPut bool, outstanding int, length time.Duration) {
	latencies := make([][]time.Duration, outstanding)
	var callers sync.WaitGroup
	before, began := cpu(), time.Now()
	for i := range outstanding {
		callers.Go(func() {
			for next := i * len(keys) / outstanding; ; next++ {
				sent := time.Since(began)
				call(client, isPut, keys[next%len(keys)])
				received := time.Since(began)
				latencies[i] = append(latencies[i], received-sent)
				if received >= length {
					return
				}
			}
		})
	}
	callers.Wait()
	took, used := time.Since(began), cpu()-before
	all := slices.Concat(latencies...)
	slices.Sort(all)
	fmt.Println(len(all), took.Seconds(), used.Seconds(), all[len(all)/2].Seconds())
}

func main() {
	isPut, outstanding := os.Args[1] == "put", must(strconv.Atoi(os.Args[2]))
	length := must(time.ParseDuration(os.Args[3] + "s"))
	for i := range keys {
		keys[i] = fmt.Sprintf("/bench/key-%013d", i)
	}
	tls := transport.TLSInfo{TrustedCAFile: os.Getenv("STRONGROOM_CACERT"),
		CertFile: os.Getenv("STRONGROOM_CERT"), KeyFile: os.Getenv("STRONGROOM_KEY")}
	client := must(clientv3.New(clientv3.Config{
		Endpoints: []string{os.Getenv("STRONGROOM_ENDPOINTS")}, TLS: must(tls.ClientConfig())}))
	defer client.Close()
	measure(client, isPut, outstanding, length/4)
	measure(client, isPut, outstanding, length)
}
