// Ordinary applications on etcd's Go client and on the JSON gateway. The default one holds a lock,
// watches a key and writes without retries. Each prints what it sees as lines of JSON, for
// test/clients/application/journal.ts.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

var (
	kind         = flag.String("kind", "writer", "which application it is; see kinds")
	secret       = flag.String("secret", "/etc/etcd", "the folder of the connection Secret")
	name         = flag.String("name", "app", "it writes /app/data/NAME and locks /app/locks/NAME")
	watched      = flag.String("watch", "/app/data/app", "the key that it watches")
	writers      = flag.Int("writers", 1, "the number of writers")
	pause        = flag.Duration("pause", 200*time.Millisecond, "a writer's pause between calls")
	timeout      = flag.Duration("timeout", 5*time.Second, "the timeout of a call")
	leaseSeconds = flag.Int("lease-seconds", 10, "the time to live of the lock's lease")
	clients      = flag.Int("clients", 1, "the number of clients in a crowd")
	addsWatches  = flag.Bool("add-watches", false, "add a brief watch every second")
	loadsOnce    = flag.Bool("load-once", false, "keep the certificate of the start")
)

const retryPause = 200 * time.Millisecond

type fields map[string]any

func note(kind string, entry fields) {
	entry["kind"], entry["atMs"] = kind, time.Now().UnixMilli()
	json.NewEncoder(os.Stdout).Encode(entry)
}

func noteFailure(call string, err error) {
	note("failed", fields{"error": fmt.Sprintf("%s: %.160s", call, fmt.Sprint(err))})
}

var kinds = map[string]func(){
	"writer":         writeWatchAndLock,
	"crowd":          holdLeases,
	"quiet-watch":    func() { watchQuietly() },
	"progress-watch": func() { watchQuietly(clientv3.WithProgressNotify()) },
	"leader-watch":   func() { watch(clientv3.WithRequireLeader(context.Background()), connect()) },
	"waiting-lock":   waitForLock,
	"json":           followGateway,
}

func main() {
	flag.Parse()
	run, isKnown := kinds[*kind]
	if !isKnown {
		log.Fatalf("no application is of the kind %q", *kind)
	}
	run()
}

// must ends the program if its start fails.
func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func writeWatchAndLock() {
	client := connect()
	for writer := range *writers {
		go write(client, writer)
	}
	if *addsWatches {
		go addWatches(client)
	}
	go watch(context.Background(), client)
	holdLock(client)
}

func write(client *clientv3.Client, writer int) {
	for ; ; time.Sleep(*pause) {
		ctx, cancel := context.WithTimeout(context.Background(), *timeout)
		response, err := client.Put(ctx, "/app/data/"+*name, "value")
		cancel()
		if err != nil {
			noteFailure("put", err)
			continue
		}
		note("wrote", fields{"writer": writer, "member": fmt.Sprintf("%x", response.Header.MemberId)})
	}
}

// watch reads the key and follows it from there. The client resumes a watch on a new connection by
// itself, so the channel closes only if the server refuses the watch.
func watch(watching context.Context, client *clientv3.Client) {
	for ; ; time.Sleep(retryPause) {
		ctx, cancel := context.WithTimeout(context.Background(), *timeout)
		current, err := client.Get(ctx, *watched)
		cancel()
		if err != nil {
			noteFailure("get", err)
			continue
		}
		from := clientv3.WithRev(current.Header.Revision + 1)
		for response := range client.Watch(watching, *watched, from) {
			err = response.Err()
			for _, event := range response.Events {
				note("event", fields{"version": event.Kv.Version})
			}
		}
		note("watch-ended", fields{"error": fmt.Sprint(err)})
	}
}

// addWatches adds watches to the stream that is already open, as waiting for a lock does.
func addWatches(client *clientv3.Client) {
	for range time.Tick(time.Second) {
		ctx, cancel := context.WithTimeout(context.Background(), *timeout)
		response := <-client.Watch(ctx, "/app/brief", clientv3.WithCreatedNotify())
		cancel()
		if response.Err() != nil || !response.Created {
			noteFailure("new watch", response.Err())
		}
	}
}

func holdLock(client *clientv3.Client) {
	for ; ; time.Sleep(retryPause) {
		session, err := concurrency.NewSession(client, concurrency.WithTTL(*leaseSeconds))
		if err != nil {
			noteFailure("grant", err)
			continue
		}
		mutex := concurrency.NewMutex(session, "/app/locks/"+*name)
		if err := mutex.Lock(session.Ctx()); err != nil {
			noteFailure("lock", err)
		} else {
			confirmUntilLost(session, mutex)
			note("lock-lost", fields{})
		}
		session.Close()
	}
}

// confirmUntilLost also asks the cluster, because a session notices the end of its lease late.
func confirmUntilLost(session *concurrency.Session, mutex *concurrency.Mutex) {
	for ; session.Ctx().Err() == nil; time.Sleep(time.Second) {
		ctx, cancel := context.WithTimeout(session.Ctx(), *timeout)
		response, err := session.Client().Get(ctx, mutex.Key())
		cancel()
		if err != nil {
			noteFailure("get", err)
		} else if response.Count == 0 {
			return
		} else {
			note("locked", fields{})
		}
	}
}
