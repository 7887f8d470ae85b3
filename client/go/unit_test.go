package flotilla

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"flotilla/internal/wire"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](result T, err error) T {
	check(err)
	return result
}

func errorOf[T any](_ T, err error) error { return err }

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// matches also requires that the error is ErrMaybeApplied only if that is among the targets.
func matches(t *testing.T, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Errorf("got %v, want %v", err, target)
		}
	}
	if errors.Is(err, ErrMaybeApplied) && !errors.Is(errors.Join(targets...), ErrMaybeApplied) {
		t.Errorf("got %v, want a known outcome", err)
	}
}

func TestSlotsFollowHashTags(t *testing.T) {
	equal(t, slotOf("123456789"), 0x31c3)
	equal(t, slotOf("a{123456789}{b}"), 0x31c3)
	equal(t, slotOf("{}{123456789}") == 0x31c3 || slotOf("{123456789") == 0x31c3, false)
}

func TestPrefixesOfBinaryKeys(t *testing.T) {
	for prefix, end := range map[string]string{"": "", "a/": "a0", "\x7f\xff": "\x80", "\xff": ""} {
		equal(t, Prefix(prefix), Range{prefix, end})
	}
}

func TestAShortTTLIsNotRoundedToNone(t *testing.T) {
	equal(t, must(ttlOf(TTL(time.Nanosecond))), 1)
}

func TestTheEnvironmentFillsEmptyFields(t *testing.T) {
	t.Setenv("FLOTILLA_ENDPOINTS", "a, http://b:1/,[::1]\r\n")
	t.Setenv("FLOTILLA_TIMEOUT", "250ms")
	t.Setenv("FLOTILLA_ZONE", "east")
	t.Setenv("FLOTILLA_PASSWORD", " secret\n")
	config := Config{Zone: "west"}
	check(config.complete())
	equal(t, config.Endpoints, []string{"a:6170", "b:1", "[::1]:6170"})
	equal(t, config.Timeout, 250*time.Millisecond)
	equal(t, config.Zone, "west")
	equal(t, config.Credentials.Password, " secret")
	t.Setenv("FLOTILLA_TIMEOUT", "5")
	matches(t, new(Config).complete(), ErrInvalidRequest)
}

func TestBadSettingsAreRefused(t *testing.T) {
	for _, endpoint := range []string{",", ":1", "a:0", "a:65536", "::1", "a/b", "ftp://a", "https://a"} {
		config := Config{Endpoints: []string{endpoint}, Credentials: &Credentials{}}
		matches(t, config.complete(), ErrInvalidRequest)
	}
	withLogin := Config{Endpoints: []string{"http://ada:secret,@a"}, Credentials: &Credentials{}}
	equal(t, strings.Contains(withLogin.complete().Error(), "secret"), false)
	for _, bad := range []Credentials{{User: "ada"}, {Password: "x"}, {Token: "a b"}, {CertsDir: t.TempDir()},
		{CAFile: os.DevNull}, {CAFile: "go.mod"}, {CertFile: "go.mod", KeyFile: "go.mod"}} {
		if _, err := bad.read(); err == nil {
			t.Errorf("%+v was accepted", bad)
		}
	}
}

func TestALoginAloneKeepsTheTLSSettingsOfTheEnvironment(t *testing.T) {
	t.Setenv("FLOTILLA_CERTS", "certs")
	t.Setenv("FLOTILLA_TOKEN", "token")
	t.Setenv("FLOTILLA_CERT_FILE", "root")
	for given, want := range map[Credentials]Credentials{
		{}:                           {},
		{User: "ada", Password: "x"}: {CertsDir: "certs", CertFile: "root", User: "ada", Password: "x"},
		{User: "ada"}:                {CertsDir: "certs", User: "ada"},
		{TokenFile: "file"}:          {CertsDir: "certs", CertFile: "root", TokenFile: "file"},
		{CAFile: "ca"}:               {CAFile: "ca"},
		{KeyFile: "key"}:             {KeyFile: "key"},
	} {
		original, config := given, Config{Credentials: &given}
		check(config.complete())
		equal(t, *config.Credentials, want)
		equal(t, given, original)
	}
}

func TestNoSettingForTLSIsIgnored(t *testing.T) {
	certs := t.TempDir()
	check(os.WriteFile(certs+"/ca.crt", []byte("ca"), 0o600))
	check(os.Symlink("gone", certs+"/client-ada.crt"))
	matches(t, errorOf(Credentials{CertsDir: certs, User: "ada", Password: "x"}.read()), os.ErrNotExist)
	check(os.WriteFile(certs+"/client-bob.crt", []byte("certificate"), 0o600))
	err := errorOf(Credentials{CertsDir: certs, User: "bob", KeyFile: "go.mod"}.read())
	equal(t, strings.Contains(err.Error(), "needs its file, its key"), true)
}

func TestAPasswordWithoutTLSGivesOneWarning(t *testing.T) {
	defer log.SetOutput(log.Writer())
	warnings := func(credentials Credentials, endpoints ...string) int {
		var output strings.Builder
		log.SetOutput(&output)
		must(New(Config{Endpoints: endpoints, Credentials: &credentials,
			Dial: func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }})).Close()
		return strings.Count(output.String(), "without TLS")
	}
	ada := Credentials{User: "ada", Password: "x"}
	equal(t, warnings(ada, "localhost", "a.invalid", "b.invalid"), 1)
	equal(t, warnings(ada, "localhost", "127.0.0.2", "[::1]"), 0)
	equal(t, warnings(Credentials{}, "a.invalid"), 0)
}

func TestProxyVariablesAreIgnored(t *testing.T) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	t.Setenv("HTTPS_PROXY", listener.Addr().String())
	t.Setenv("NO_PROXY", "none.invalid")
	// Go never uses a proxy for a loopback address, or for "localhost" in lower case.
	endpoint := strings.Replace(listener.Addr().String(), "127.0.0.1", "LOCALHOST", 1)
	defer must(New(Config{Endpoints: []string{endpoint}, Credentials: &Credentials{}})).Close()
	conn := must(listener.Accept())
	defer conn.Close()
	equal(t, string(must(io.ReadAll(io.LimitReader(conn, 12)))), "PRI * HTTP/2")
}

func TestASecretIsKeptUntilItIsRefused(t *testing.T) {
	file, old := filepath.Join(t.TempDir(), "token"), identity{authorization: "Bearer old"}
	l := login{credentials: Credentials{TokenFile: file}, current: old}
	equal(t, l.load(old), old) // the file is missing
	check(os.WriteFile(file, []byte("new\r\n"), 0o600))
	equal(t, l.load(identity{}), old)
	equal(t, l.load(old).authorization, "Bearer new")
}

func TestAStuckWriteHoldsOnlyItsOwnSession(t *testing.T) {
	first, second := &session{expires: time.Hour}, &session{expires: time.Hour}
	s := sessions{open: []*session{first, second}}
	var stuck, c call
	s.admit(&stuck, 0)
	for i := 1; i <= sessionWindow; i++ {
		s.admit(&c, 0)
		equal(t, c.session == second, i == sessionWindow)
		s.leave(&c)
	}
	equal(t, first.lowest.Load(), stuck.sequence)
	s.leave(&stuck)
	equal(t, first.lowest.Load(), sessionWindow)
	equal(t, s.admit(&c, time.Hour), false) // both are too old
}

func idleLink() *link {
	return &link{conn: new(connection), sent: map[uint64]sentCall{}, outbox: outbox{bulk: map[int]*lane{}}}
}

func queuedPut(l *link, shard, valueBytes int, timeLeft time.Duration) *call {
	message := &wire.PutRequest{Key: []byte("k"), Value: make([]byte, valueBytes)}
	c := &call{request: request{message: message}, reply: make(chan reply, 1),
		field: operationFields.ByName("put").Number(), size: proto.Size(message),
		attempt: attempt{shard: shard, deadline: clock() + timeLeft, timeout: time.Second}}
	l.submit(c)
	return c
}

func TestABusyWatchDoesNotExcuseUnansweredCallsForEver(t *testing.T) {
	l := idleLink()
	l.sent[1] = sentCall{timeout: time.Second}
	equal(t, l.debt(time.Hour).patientDue < 2*maxTransferTime, true)
}

func TestSmallCallsOvertakeLargeOnesAndLateOnesGoLast(t *testing.T) {
	l := idleLink()
	l.outbox.noteRoundTrip(time.Minute)
	ended, late := queuedPut(l, 0, 0, 0), queuedPut(l, 0, 0, time.Minute)
	large, small := queuedPut(l, 0, 1<<20, never), queuedPut(l, 0, 0, never)
	l.nextBatches(nil)
	equal(t, []uint64{ended.id, small.id, late.id, large.id}, []uint64{0, 1, 2, 3})
}

func TestAShardThatIsDownLeavesRoomInTheWindow(t *testing.T) {
	l := idleLink()
	flush := func() int {
		for len(l.nextBatches(nil)) > 0 {
		}
		return len(l.sent)
	}
	for range 20 {
		queuedPut(l, 0, 1<<20, never)
	}
	equal(t, flush(), 2)
	queuedPut(l, 1, 1<<20, never)
	equal(t, flush(), 3)
	for id := range uint64(3) { // quick answers widen the window
		l.outbox.release(l.sent[id+1].lane, l.sent[id+1].size, 0)
	}
	equal(t, flush(), 3+3)

	queuedPut(l, 1, 2*minWindow, never)
	flush()
	other := queuedPut(l, 2, 1<<20, never)
	flush()
	equal(t, other.id, 0)
	l.outbox.bulk[1].activeAt -= stallTime
	flush()
	equal(t, other.id > 0, true)
}

func TestCallsDoNotWaitForTheWindowOfACutOffNode(t *testing.T) {
	l := idleLink()
	queuedPut(l, 0, minWindow, never)
	waiting := queuedPut(l, 0, 1<<20, never)
	l.nextBatches(nil)
	timeout := &wire.Error{Reason: wire.Reason_REASON_DEADLINE_EXCEEDED}
	l.deliver([]*wire.PipelineResult{{Id: 1, Result: &wire.PipelineResult_Error{Error: timeout}}})
	matches(t, l.withdraw(waiting, clientClosed()).err, errDeadline)
}

func TestOnlyCallsWithEqualHeadersShareAMessage(t *testing.T) {
	l, s := idleLink(), &session{token: []byte("token")}
	traceparent := "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01"
	ctx := WithTraceparent(WithTraceparent(context.Background(), traceparent), "\xff")
	for i := range uint64(3) {
		c := queuedPut(l, 0, 0, never)
		c.session, c.sequence, c.outcome, c.traceparent = s, 300+i, Outcome(i%2), traceparentOf(ctx)
	}
	batches := l.nextBatches(nil)
	equal(t, len(batches), 2)
	var sent wire.PipelineRequest
	check(proto.Unmarshal(must(proto.Marshal(batches[0].message())), &sent))
	last := sent.Operations[1]
	equal(t, []uint64{last.Id, last.Sequence}, []uint64{3, 302})
	equal(t, string(last.GetPut().Key), "k")
	equal(t, sent.Header.Traceparent, traceparent)
	equal(t, batches[1].message().Header.GetFirstTry(), false)
}

func TestStaleReadsPreferAHealthyReplicaOfTheZone(t *testing.T) {
	leader, near := new(link), new(link)
	known := topology{nodes: map[string]node{"a": {link: leader}, "b": {link: near}},
		shardMap: &wire.GetShardMapResponse{
			Nodes: []*wire.Node{{NodeId: 2, ClientAddress: "b", Zone: "east"}},
			Shards: []*wire.Shard{{LastSlot: slotCount - 1, VoterNodeIds: []uint64{1, 2},
				Route: &wire.Route{LeaderAddress: "a"}}}}}
	known.index("east")
	equal(t, known.choose(7, true, 0) == near && known.choose(7, false, 0) == leader, true)
	near.blame()
	equal(t, known.choose(7, true, 0) == leader, true)
}

func TestValueTypes(t *testing.T) {
	equal(t, decodeEntry("k", &wire.KeyValue{}).ValueType, TypeString)
	equal(t, decodeEntry("k", &wire.KeyValue{IsHash: true}).ValueType, TypeHash)
	stream := &wire.KeyValue{IsHash: true, ValueType: wire.ValueType_VALUE_TYPE_STREAM}
	equal(t, decodeEntry("k", stream).ValueType, TypeStream)
}
