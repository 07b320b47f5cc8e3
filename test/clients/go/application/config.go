package main

import (
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// configFrom reads the connection Secret that is mounted at dir.
func configFrom(dir string) (config clientv3.Config, err error) {
	read := func(key string) string { text, _ := os.ReadFile(dir + "/" + key); return string(text) }
	reconnect := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 20 * time.Second}
	reconnect.Backoff.MaxDelay = 2 * time.Second
	config = clientv3.Config{
		Endpoints:            strings.Split(read("endpoints"), ","),
		Username:             read("username"),
		Password:             read("password"),
		DialTimeout:          5 * time.Second,
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: 3 * time.Second,
		DialOptions:          []grpc.DialOption{grpc.WithConnectParams(reconnect)},
	}
	if read("ca.crt") != "" {
		files := transport.TLSInfo{TrustedCAFile: dir + "/ca.crt"}
		if read("tls.crt") != "" {
			// Each new connection reads these two again.
			files.CertFile, files.KeyFile = dir+"/tls.crt", dir+"/tls.key"
		}
		config.TLS, err = files.ClientConfig()
	}
	return config, err
}
