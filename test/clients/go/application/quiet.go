package main

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// watchQuietly follows a key that seldom changes. On a new stream the client resumes after the last
// revision that it was told, and the watch ends if that has been compacted.
func watchQuietly(options ...clientv3.OpOption) {
	var err error
	for response := range connect().Watch(context.Background(), *watched, options...) {
		err = response.Err()
		for _, event := range response.Events {
			note("event", fields{"version": event.Kv.Version})
		}
	}
	note("watch-ended", fields{"error": fmt.Sprint(err)})
}

// waitForLock is a standby. The mutex waits with a quiet watch on the key of the holder.
func waitForLock() {
	session := must(concurrency.NewSession(connect(), concurrency.WithTTL(*leaseSeconds)))
	if err := concurrency.NewMutex(session, "/app/queues/"+*name).Lock(session.Ctx()); err != nil {
		note("watch-ended", fields{"error": err.Error()})
		return
	}
	note("locked", fields{})
	<-session.Done()
	note("lock-lost", fields{})
}
