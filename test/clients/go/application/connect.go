package main

import (
	"context"
	"crypto/tls"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

// connect makes a client with the guide's settings. Its interceptors change nothing: they note the
// logins and streams that the client repeats by itself, and hides from its caller.
func connect() *clientv3.Client {
	config := must(configFrom(*secret))
	if *loadsOnce && config.TLS != nil {
		pair := must(tls.LoadX509KeyPair(*secret+"/tls.crt", *secret+"/tls.key"))
		config.TLS.GetClientCertificate, config.TLS.Certificates = nil, []tls.Certificate{pair}
	}
	// A busy machine must not fail the start.
	config.DialTimeout, config.Logger = time.Minute, zap.NewNop()
	config.DialOptions = append(config.DialOptions,
		grpc.WithChainUnaryInterceptor(noteLogin), grpc.WithChainStreamInterceptor(noteWatchStream))
	return must(clientv3.New(config))
}

func noteLogin(ctx context.Context, method string, request, response any,
	connection *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	if method == etcdserverpb.Auth_Authenticate_FullMethodName {
		note("login", fields{})
	}
	return invoke(ctx, method, request, response, connection, options...)
}

func noteWatchStream(ctx context.Context, description *grpc.StreamDesc, connection *grpc.ClientConn,
	method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	if method == etcdserverpb.Watch_Watch_FullMethodName {
		note("watch-stream", fields{})
	}
	return open(ctx, description, connection, method, options...)
}
