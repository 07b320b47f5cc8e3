// The client of `make bench`'s everyday rows. It reads one order per line of standard input, as
// JSON, and answers each with one line. The process lasts, so that its heap is warm, as an
// application's is.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// test/bench/load/go-client.ts explains the fields of order and result.
type order struct {
	Load, Endpoint, Prefix string
	Objects, Workers       int
	PutsPerSecond          int
	Bytes, Batch           span
	Seconds, LimitSeconds  float64
	Seed                   int64
}

type result struct {
	Units      int     `json:"units"`
	Steps      int     `json:"steps"`
	Seconds    float64 `json:"seconds"`
	CPUSeconds float64 `json:"cpuSeconds"`
	P99Ms      float64 `json:"p99Ms"`
	Error      string  `json:"error,omitempty"`
}

// span has the least and the greatest value.
type span [2]int

type worker struct {
	order
	*clientv3.Client
	ctx    context.Context
	number int
	random *rand.Rand
	// taken counts the objects that all workers have taken on.
	taken *atomic.Int64
	// What the worker has done:
	units     int
	latencies []time.Duration
}

const connectionsMax = 4

func main() {
	orders, results := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var next order
		if orders.Decode(&next) != nil {
			return
		}
		done, err := run(next)
		if err != nil {
			done = result{Error: err.Error()}
		}
		if results.Encode(done) != nil {
			return
		}
	}
}

func run(o order) (result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), duration(max(o.LimitSeconds, o.Seconds+120)))
	defer cancel()
	defer gateway.CloseIdleConnections()
	clients := make([]*clientv3.Client, min(o.Workers, connectionsMax))
	for i := range clients {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{o.Endpoint}, Logger: zap.NewNop()})
		if err != nil {
			return result{}, err
		}
		defer c.Close()
		if _, err := c.Get(ctx, "connect"); err != nil {
			return result{}, err
		}
		clients[i] = c
	}
	workers, failures := make([]worker, o.Workers), make([]error, o.Workers)
	var running sync.WaitGroup
	var taken atomic.Int64
	stopPuts := func() error { return nil }
	if o.PutsPerSecond > 0 {
		stopPuts = (&worker{order: o, Client: clients[0], ctx: ctx, random: rand.New(rand.NewSource(o.Seed))}).pacePuts()
	}
	start, cpuBefore := time.Now(), cpuSeconds()
	for i := range workers {
		random := rand.New(rand.NewSource(o.Seed<<8 + int64(i)))
		workers[i] = worker{order: o, Client: clients[i%len(clients)], ctx: ctx, number: i, random: random, taken: &taken}
		running.Go(func() { failures[i] = workers[i].work(start.Add(duration(o.Seconds))) })
	}
	running.Wait()
	done := result{Seconds: time.Since(start).Seconds(), CPUSeconds: cpuSeconds() - cpuBefore}
	var latencies []time.Duration
	for _, w := range workers {
		done.Units += w.units
		latencies = append(latencies, w.latencies...)
	}
	slices.Sort(latencies)
	if done.Steps = len(latencies); done.Steps > 0 {
		done.P99Ms = latencies[done.Steps*99/100].Seconds() * 1000
	}
	return done, errors.Join(append(failures, stopPuts())...)
}

// work takes at least one step, and goes on until the end or until nothing is left to do.
func (w *worker) work(end time.Time) error {
	for {
		start := time.Now()
		units, err := steps[w.Load](w)
		if err != nil || units == 0 {
			return err
		}
		w.units += units
		w.latencies = append(w.latencies, time.Since(start))
		if time.Now().After(end) {
			return nil
		}
	}
}

// pacePuts sends each put when it is due, whatever became of those before, until it is stopped.
func (w *worker) pacePuts() (stop func() error) {
	var running sync.WaitGroup
	var isStopped atomic.Bool
	ctx, fail := context.WithCancelCause(w.ctx)
	running.Go(func() {
		for due := time.Now(); !isStopped.Load(); due = due.Add(time.Second / time.Duration(w.PutsPerSecond)) {
			time.Sleep(time.Until(due))
			key, value := w.anyKey(), w.value()
			running.Go(func() {
				if _, err := w.Put(ctx, key, value); err != nil {
					fail(err)
				}
			})
		}
	})
	return func() error {
		isStopped.Store(true)
		running.Wait()
		defer fail(nil)
		return context.Cause(ctx)
	}
}

func duration(seconds float64) time.Duration {
	return time.Duration(seconds * float64(time.Second))
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // It cannot fail for the own process.
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}
