package flotilla

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// Credentials select TLS and a login. A token takes precedence over a password, and both over a
// certificate. The client reads the files again when a node refuses its login.
//
// Credentials with only a login take the first four fields, which select TLS, from the environment.
type Credentials struct {
	CertsDir     string // FLOTILLA_CERTS: has ca.crt, and perhaps client-USER.crt and its key
	CAFile       string // FLOTILLA_CA_FILE
	CertFile     string // FLOTILLA_CERT_FILE
	KeyFile      string // FLOTILLA_KEY_FILE
	User         string // FLOTILLA_USER
	Password     string // FLOTILLA_PASSWORD
	Token        string // FLOTILLA_TOKEN
	PasswordFile string // its first line replaces Password
	TokenFile    string // its first line replaces Token
}

func credentialsFromEnvironment() *Credentials {
	return &Credentials{
		CertsDir: getenv("FLOTILLA_CERTS"), CAFile: getenv("FLOTILLA_CA_FILE"),
		CertFile: getenv("FLOTILLA_CERT_FILE"), KeyFile: getenv("FLOTILLA_KEY_FILE"),
		User: getenv("FLOTILLA_USER"), Password: getenv("FLOTILLA_PASSWORD"),
		Token: getenv("FLOTILLA_TOKEN"),
	}
}

// completed applies the environment to c, which may be nil. A login of the environment must not
// replace a certificate that the program has named.
func (c *Credentials) completed() *Credentials {
	environment := credentialsFromEnvironment()
	if c == nil {
		return environment
	}
	own := *c
	if own != (Credentials{}) && own.CertsDir+own.CAFile+own.CertFile+own.KeyFile == "" {
		own.CertsDir, own.CAFile = environment.CertsDir, environment.CAFile
		// Without a secret, the certificate is the login, so it must be that user's.
		if own.hasSecret() || own.User == environment.User {
			own.CertFile, own.KeyFile = environment.CertFile, environment.KeyFile
		}
	}
	return &own
}

func (c Credentials) hasSecret() bool { return c.Password+c.Token+c.PasswordFile+c.TokenFile != "" }

func (c Credentials) usesTLS() bool { return c.CertsDir != "" || c.CAFile != "" }

// An identity is what the credentials and their files held at one time.
type identity struct{ ca, cert, key, authorization string }

func (c Credentials) read() (id identity, err error) {
	if c.CertsDir != "" {
		c.CAFile = cmp.Or(c.CAFile, filepath.Join(c.CertsDir, "ca.crt"))
		stem := filepath.Join(c.CertsDir, "client-"+c.User)
		// A certificate that is there but cannot be read is an error.
		if _, err := os.Lstat(stem + ".crt"); !errors.Is(err, fs.ErrNotExist) && c.CertFile+c.KeyFile == "" {
			c.CertFile, c.KeyFile = stem+".crt", stem+".key"
		}
	}
	file := func(path string) string {
		if path == "" || err != nil {
			return ""
		}
		var content []byte
		if content, err = os.ReadFile(path); err == nil && strings.TrimSpace(string(content)) == "" {
			err = fmt.Errorf("%s is empty", path)
		}
		return strings.TrimPrefix(string(content), "\ufeff")
	}
	firstLine := func(path string) string {
		line, _, _ := strings.Cut(file(path), "\n")
		return strings.TrimSuffix(line, "\r")
	}
	id = identity{ca: file(c.CAFile), cert: file(c.CertFile), key: file(c.KeyFile)}
	token := strings.TrimSpace(cmp.Or(firstLine(c.TokenFile), c.Token))
	password := cmp.Or(firstLine(c.PasswordFile), c.Password)
	switch {
	case err != nil:
		return id, err
	case (id.cert == "") != (id.key == "") || id.cert != "" && id.ca == "":
		return id, errors.New("a client certificate needs its file, its key and the CA certificate")
	case strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }):
		return id, errors.New("the token is malformed")
	case token != "":
		id.authorization = "Bearer " + token
	case password != "" && c.User == "":
		return id, errors.New("a password needs a user")
	case password != "":
		id.authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(c.User+":"+password))
	case c.User != "" && id.cert == "":
		return id, fmt.Errorf("user %s needs a password, a token or a certificate", c.User)
	}
	_, err = id.transport()
	return id, err
}

func (id identity) transport() (credentials.TransportCredentials, error) {
	if id.ca == "" {
		return insecure.NewCredentials(), nil
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if !config.RootCAs.AppendCertsFromPEM([]byte(id.ca)) {
		return nil, errors.New("the CA file has no certificate in PEM format")
	}
	if id.cert != "" {
		pair, err := tls.X509KeyPair([]byte(id.cert), []byte(id.key))
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return credentials.NewTLS(config), nil
}

// A login keeps the last usable identity, because a renewal of the files may be half done.
type login struct {
	credentials Credentials
	mu          sync.Mutex
	current     identity
	hasWarned   atomic.Bool
}

// warnIfExposed logs once that the password or token would cross a network in plain text.
func (l *login) warnIfExposed(address string) {
	c := l.credentials
	host, _, _ := net.SplitHostPort(address)
	isLocal := strings.EqualFold(strings.TrimSuffix(host, "."), "localhost") || net.ParseIP(host).IsLoopback()
	if !c.usesTLS() && c.hasSecret() && !isLocal && !l.hasWarned.Swap(true) {
		slog.Warn("flotilla: the password or token is sent without TLS; set FLOTILLA_CERTS or FLOTILLA_CA_FILE",
			"address", address)
	}
}

// load reads the files again. It keeps the password or token until that is the one refused, so a
// file may hold the next secret before it is valid.
func (l *login) load(refused identity) identity {
	l.mu.Lock()
	defer l.mu.Unlock()
	if id, err := l.credentials.read(); err == nil {
		if refused.authorization != l.current.authorization {
			id.authorization = l.current.authorization
		}
		l.current = id
	}
	return l.current
}
