package flotilla

import (
	"bytes"
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// useNameServer gives every name the address 127.0.0.1 while it is up, and ignores questions for IPv6.
func useNameServer(t *testing.T) (isDown *atomic.Bool) {
	server, usual := must(net.ListenPacket("udp", "127.0.0.1:0")), net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return net.DialUDP("udp", nil, server.LocalAddr().(*net.UDPAddr))
	}}
	t.Cleanup(func() { net.DefaultResolver = usual; server.Close() })
	isDown = new(atomic.Bool)
	go func() {
		for query := make([]byte, 512); ; {
			_, asker, err := server.ReadFrom(query)
			if err != nil {
				return
			}
			question := query[12 : 12+bytes.IndexByte(query[12:], 0)+5]
			if bytes.HasSuffix(question, []byte{0, 1, 0, 1}) && !isDown.Load() {
				server.WriteTo(slices.Concat(query[:2], []byte{0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0}, question,
					[]byte{0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 127, 0, 0, 1}), asker)
			}
		}
	}()
	return isDown
}

func TestWeakNameServersDelayNoConnection(t *testing.T) {
	isDown, node := useNameServer(t), must(net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	defer node.Close()
	endpoint := strings.Replace(node.Addr().String(), "127.0.0.1", "node.invalid.", 1)
	defer must(New(Config{Endpoints: []string{endpoint}})).Close()
	for range 2 {
		check(node.SetDeadline(time.Now().Add(4 * time.Second))) // a question times out after five
		conn, err := node.Accept()
		if err != nil {
			t.Fatal(err)
		}
		isDown.Store(true)
		conn.Close()
	}
}
