// SPDX-License-Identifier: Apache-2.0

// This file has the timed loops of the benchmark, for both driver.go and postgres.go.

package main

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

type object = map[string]any

type load struct {
	Keys     any // a list; in the operation "changes", a string
	InFlight int `json:"in_flight"`
	Seconds  float64
}

func (l load) measure(call func(loop int, key string) error) (object, error) {
	var calls atomic.Int64
	var group sync.WaitGroup
	keys, failures, started := l.Keys.([]any), make([]error, l.InFlight), time.Now()
	for loop := range l.InFlight {
		group.Go(func() {
			for failures[loop] == nil && time.Since(started).Seconds() < l.Seconds {
				failures[loop] = call(loop, keys[rand.N(len(keys))].(string))
				calls.Add(1)
			}
		})
	}
	group.Wait()
	return object{"calls": calls.Load(), "seconds": time.Since(started).Seconds()}, errors.Join(failures...)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
