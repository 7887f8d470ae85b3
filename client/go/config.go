package flotilla

import (
	"cmp"
	"context"
	"net"
	"os"
	"strconv"
	"strings"
	"time"
)

// Config says how to reach a cluster. Fields that are left empty come from the environment
// variables of the CLI.
type Config struct {
	// Endpoints names one or more nodes as host:port, and the client discovers the rest.
	// The default is FLOTILLA_ENDPOINTS, or localhost:6170.
	Endpoints []string
	// Timeout limits a call with its retries, unless the call's context has a deadline.
	// The default is FLOTILLA_TIMEOUT, or 5 seconds.
	Timeout time.Duration
	// Zone sends stale reads to a replica in that zone. The default is FLOTILLA_ZONE.
	Zone string
	// Credentials come from the environment if this is nil.
	Credentials *Credentials
	// Dial, if set, opens the connections to the nodes.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// getenv drops the line end that a variable keeps when it is filled from a file.
func getenv(name string) string { return strings.TrimRight(os.Getenv(name), "\r\n") }

// complete applies the environment and the defaults, and checks the result.
func (c *Config) complete() error {
	c.Zone = cmp.Or(c.Zone, getenv("FLOTILLA_ZONE"))
	c.Credentials = c.Credentials.completed()
	if c.Timeout == 0 {
		var err error
		text := cmp.Or(getenv("FLOTILLA_TIMEOUT"), "5s")
		if c.Timeout, err = time.ParseDuration(text); err != nil {
			return invalid("FLOTILLA_TIMEOUT is %q; expected a time such as 500ms or 5s", text)
		}
	}
	if c.Timeout <= 0 {
		return invalid("the timeout must be positive, not %v", c.Timeout)
	}
	list := strings.Join(c.Endpoints, ",")
	if len(c.Endpoints) == 0 {
		list = cmp.Or(getenv("FLOTILLA_ENDPOINTS"), "localhost")
	}
	if strings.Contains(list, "@") { // the other errors quote the endpoint
		return invalid("an endpoint must not have a user or a password; use Credentials")
	}
	c.Endpoints = nil
	for endpoint := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
		address, err := parseEndpoint(endpoint, c.Credentials.usesTLS())
		if err != nil {
			return err
		}
		c.Endpoints = append(c.Endpoints, address)
	}
	if len(c.Endpoints) == 0 {
		return invalid("the list of endpoints is empty")
	}
	return nil
}

func parseEndpoint(endpoint string, hasTLS bool) (string, error) {
	address, needsTLS := strings.CutPrefix(endpoint, "https://")
	if needsTLS && !hasTLS {
		return "", invalid("endpoint %q needs a CA; set FLOTILLA_CERTS or FLOTILLA_CA_FILE", endpoint)
	}
	address = strings.TrimSuffix(strings.TrimPrefix(address, "http://"), "/")
	if strings.LastIndex(address, ":") <= strings.LastIndex(address, "]") {
		address += ":6170"
	}
	host, port, _ := net.SplitHostPort(address)
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 || host == "" || strings.ContainsAny(host, `/?#;"'`) {
		return "", invalid("endpoint %q: expected host:port, with an IPv6 address in brackets", endpoint)
	}
	return address, nil
}
