package main

import (
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// holdLeases is many small clients. Each has its own connection, and keeps one key on its lease.
func holdLeases() {
	ended := make(chan struct{}, *clients)
	for range *clients {
		client := connect()
		session := must(concurrency.NewSession(client, concurrency.WithTTL(*leaseSeconds)))
		key := fmt.Sprintf("/app/locks/%s/%x", *name, session.Lease())
		must(client.Put(client.Ctx(), key, "", clientv3.WithLease(session.Lease())))
		go func() { ended <- <-session.Done() }()
	}
	note("locked", fields{})
	for range *clients {
		<-ended
		note("lock-lost", fields{})
	}
}
