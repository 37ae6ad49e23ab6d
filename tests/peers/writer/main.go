// SPDX-License-Identifier: Apache-2.0

// Writes with client/go until its input ends, for test_library_chaos.py. Each transaction puts one key and reads its
// version back, so each acknowledged write owns one number. The deadlines are often too short.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	strongroom "strongroom/client/go"
)

func write(client *strongroom.Client) {
	var unknown *strongroom.OutcomeUnknownError
	for timeout := time.Millisecond << rand.N(11); ; timeout = min(2*timeout, 2*time.Second) {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		if unknown != nil {
			ctx = strongroom.Repeat(ctx, unknown)
		}
		response, err := client.Txn(ctx).Then(clientv3.OpPut("go", ""), clientv3.OpGet("go")).Commit()
		cancel()
		if err == nil {
			fmt.Println("done go", response.Responses[1].GetResponseRange().Kvs[0].Version, 0)
		}
		if !errors.As(err, &unknown) {
			return
		}
		fmt.Println("repeated go")
	}
}

func main() {
	files := transport.TLSInfo{TrustedCAFile: os.Getenv("STRONGROOM_CACERT"), CertFile: os.Getenv("STRONGROOM_CERT"),
		KeyFile: os.Getenv("STRONGROOM_KEY")}
	config, err := files.ClientConfig()
	if err != nil {
		log.Fatal(err)
	}
	client, err := strongroom.NewWith(clientv3.Config{Endpoints: strings.Split(os.Getenv("STRONGROOM_ENDPOINTS"), ","),
		TLS: config, Logger: zap.NewNop()}, &strongroom.Interceptor{AttemptTimeout: 200 * time.Millisecond})
	if err != nil {
		log.Fatal(err)
	}
	var stopped atomic.Bool
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for !stopped.Load() {
				write(client)
				time.Sleep(rand.N(100 * time.Millisecond))
			}
		})
	}
	io.Copy(io.Discard, os.Stdin)
	stopped.Store(true)
	writers.Wait()
}
