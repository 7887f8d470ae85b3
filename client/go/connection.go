package flotilla

import (
	"context"
	"math"
	"net"
	"net/url"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
)

const (
	// Smaller reads may be pings, which a proxy or a hung node still sends.
	leastDataBytes = 256
	// A write that takes this long has waited for the node to take earlier data.
	blockedWrite = 20 * time.Millisecond
)

// A connection is a gRPC channel to one node. It connects when it is first used.
type connection struct {
	*grpc.ClientConn
	moved atomic.Int64 // the bytes that were seen to travel, also within a message
}

// newConnection tries the resolved addresses side by side. Its sockets close when ctx ends.
func (c *Client) newConnection(ctx context.Context, address string, resolved []string,
	id func() identity) (*connection, *Error) {
	transport, err := id().transport()
	if err != nil {
		return nil, invalid("%v", err)
	}
	var state resolver.State
	for _, each := range resolved {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: each})
	}
	names := manual.NewBuilderWithScheme("flotilla")
	names.InitialState(state)
	conn, target := new(connection), url.URL{Scheme: names.Scheme(), Path: "/" + address}
	conn.ClientConn, err = grpc.NewClient(target.String(), grpc.WithResolvers(names),
		grpc.WithTransportCredentials(handshaker{transport, ctx, id, &conn.moved}),
		grpc.WithContextDialer(c.config.Dial),
		grpc.WithNoProxy(),      // proxy variables in the environment are meant for web traffic
		grpc.WithDisableRetry(), // a replayed message would break the promise of first_try
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 10 * time.Second}),
		// Fixed windows spare the ping with which gRPC measures the bandwidth after each reply.
		grpc.WithStaticStreamWindowSize(2<<20), grpc.WithStaticConnWindowSize(16<<20),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	if err != nil {
		return nil, invalid("%s: %v", address, err)
	}
	return conn, nil
}

// A handshaker wraps the sockets. A dialer could do that too, but gRPC would then not recognize a
// TCP socket, and leave out its TCP_USER_TIMEOUT.
type handshaker struct {
	credentials.TransportCredentials
	ctx   context.Context
	id    func() identity
	moved *atomic.Int64
}

func (h handshaker) Clone() credentials.TransportCredentials { return h }

func (h handshaker) ClientHandshake(ctx context.Context, authority string,
	raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	transport, err := h.id().transport()
	if err != nil {
		return nil, nil, err
	}
	// gRPC would wait five seconds for a frozen node to take its GOAWAY.
	stop := context.AfterFunc(h.ctx, func() { raw.Close() })
	conn, info, err := transport.ClientHandshake(ctx, authority, &socket{raw, h.moved, stop})
	if err != nil {
		stop()
	}
	return conn, info, err
}

type socket struct {
	net.Conn
	moved *atomic.Int64
	stop  func() bool
}

func (s *socket) Read(buffer []byte) (int, error) {
	n, err := s.Conn.Read(buffer)
	if n >= leastDataBytes {
		s.moved.Add(int64(n))
	}
	return n, err
}

// Write ignores data that merely fills the kernel's buffer.
func (s *socket) Write(buffer []byte) (int, error) {
	began := clock()
	n, err := s.Conn.Write(buffer)
	if n >= largeBytes && clock()-began > blockedWrite {
		s.moved.Add(int64(n))
	}
	return n, err
}

func (s *socket) Close() error {
	s.stop()
	return s.Conn.Close()
}
