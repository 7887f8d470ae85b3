//go:build cluster

package flotilla

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"flotilla/internal/wire"
)

func logIn(t *testing.T, credentials Credentials) *Client {
	if credentials.User+credentials.Token+credentials.TokenFile == "" || credentials.CAFile+credentials.CertFile != "" {
		credentials.CertsDir = os.Getenv("FLOTILLA_CERTS")
	}
	return connect(t, Config{Credentials: &credentials})
}

func TestLoginGivesTheUsersPermissions(t *testing.T) {
	prices := fill(connect(t, Config{}), "prices/", 20, 1) // with root's certificate
	ada := logIn(t, Credentials{User: "ada", Password: "ädä's: password"})
	check(ada.Transact(ctx, func(tx *Tx) error {
		tx.Put("shop/total", nil)
		return errorOf(tx.GetMany(prices))
	}))
	get, message := new(batch), &wire.GetRequest{Key: []byte(prices[0])}
	get.add(1, &call{request: request{message: message}, field: operationFields.ByName("get").Number(),
		size: proto.Size(message)})
	l := ada.topology.Load().links[0]
	equal(t, l.sendOnBypass(l.ctx, get).GetGet().GetRow() != nil, true)
	matches(t, errorOf(ada.Put(ctx, prices[0], nil)), ErrPermissionDenied)
	matches(t, errorOf(pull(t, ada.Watch(ctx, Range{}, WatchOptions{}))()), ErrPermissionDenied)
}

func TestLoginMistakesAreNamed(t *testing.T) {
	other, began := t.TempDir(), time.Now()
	operate("cli", "cert", "ca", "--certs", other)
	for credentials, want := range map[Credentials]error{
		{}:                               ErrUnauthenticated,
		{User: "ada", Password: "wrong"}: ErrUnauthenticated,
		{CAFile: other + "/ca.crt"}:      ErrHandshakeFailed,
	} {
		matches(t, errorOf(logIn(t, credentials).Put(within(t, 20*time.Second), "shop/k", nil)), want)
	}
	equal(t, time.Since(began) < 20*time.Second, true)
	plain := connect(t, Config{Credentials: &Credentials{}, Timeout: 200 * time.Millisecond})
	eventually(t, "the error suggests TLS", func() bool {
		return strings.Contains(errorOf(plain.Get(ctx, "k")).Error(), "may require TLS")
	})
}

// A session is unknown to all but its user, as it is to everyone once it has expired.
func TestLoginWithoutItsSessionRepeatsOnlyUnappliedWrites(t *testing.T) {
	ada := "Bearer " + strings.TrimSpace(operate("cli", "user", "token", "create", "ada"))
	c, net, done := unanswered(ctx, t, "shop/orphan")
	become := func(authorization string) {
		c.login.mu.Lock()
		c.login.current.authorization = authorization
		c.login.mu.Unlock()
		net.reset()
		must(c.Get(ctx, "shop/orphan"))
	}
	become(ada)
	matches(t, <-done, ErrSessionUnknown, ErrMaybeApplied)
	equal(t, must(c.Increment(ctx, "shop/adopted", 1)), 1)
	become("")
	equal(t, must(c.Increment(ctx, "shop/adopted", 1)), 2)
}

// survivesRenewal checks that calls, watches and locks go on after renew, which makes the nodes
// refuse the old credentials.
func survivesRenewal(t *testing.T, credentials, old Credentials, renew func()) {
	c, outdated, key := logIn(t, credentials), logIn(t, old), "shop/"+t.Name()
	lock := must(c.Lock(ctx, key+"/lock", LockOptions{TTL: 5 * time.Second}))
	next := pull(t, c.Watch(ctx, Key(key), WatchOptions{}))
	must(next())
	matches(t, errorOf(outdated.Get(ctx, key)), ErrNotFound)
	renew()
	eventually(t, "the old login is refused", func() bool {
		return errors.Is(errorOf(outdated.Get(ctx, key)), ErrUnauthenticated)
	})
	equal(t, must(c.Increment(ctx, key, 1)), 1)
	equal(t, string(nextEvents(next).Events[0].Value), "1")
	check(lock.Err())
	check(lock.Unlock(ctx))
}

func TestLoginTakesUpANewToken(t *testing.T) {
	file, old := filepath.Join(t.TempDir(), "token"), operate("cli", "user", "token", "create", "ada", "--ttl=5s")
	check(os.WriteFile(file, []byte(old), 0o600))
	survivesRenewal(t, Credentials{TokenFile: file}, Credentials{Token: old}, func() {
		check(os.WriteFile(file, []byte(operate("cli", "user", "token", "create", "ada")), 0o600))
	})
}

func TestLoginTakesUpANewCertificate(t *testing.T) {
	operate("cli", "cert", "client", "ada", "--ttl=6s")
	old := t.TempDir()
	check(os.CopyFS(old, os.DirFS(os.Getenv("FLOTILLA_CERTS"))))
	survivesRenewal(t, Credentials{User: "ada"},
		Credentials{CertFile: old + "/client-ada.crt", KeyFile: old + "/client-ada.key"},
		func() { operate("cli", "cert", "client", "ada") })
}
