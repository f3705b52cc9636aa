package wire

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"unicode"
)

var errSecurityDir = errors.New("unusable security directory")

// A securityDir holds ca.crt, and own.crt with own.key, tls.crt with tls.key, or token. It is empty if there is none.
// The files are read for each use, so they can be renewed while the program runs.
type securityDir string

func (d securityDir) path(name string) string {
	return filepath.Join(string(d), name)
}

// check ensures that a token never travels in plain text, and that plain text stays on this machine unless open is set.
func (d securityDir) check(node *url.URL, open bool) error {
	switch host := node.Hostname(); {
	case node.Scheme == "https":
		_, err := d.tlsConfig()
		return errors.Join(err, d.authorize(http.Header{}))
	case d != "":
		return fmt.Errorf("%s must begin with https, since there is a security directory (%s)", node.Redacted(), d)
	case !open && host != "localhost" && !net.ParseIP(host).IsLoopback():
		return fmt.Errorf("%s is not this machine: use https and a security directory, or set Open", node.Redacted())
	}
	return nil
}

func (d securityDir) dial(ctx context.Context, network, address string) (net.Conn, error) {
	config, err := d.tlsConfig()
	if err != nil {
		return nil, err
	}
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: connectTimeout}, Config: config}
	return dialer.DialContext(ctx, network, address)
}

func (d securityDir) tlsConfig() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if d == "" {
		return config, nil
	}
	authority, err := os.ReadFile(d.path("ca.crt"))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errSecurityDir, err)
	}
	config.RootCAs = x509.NewCertPool()
	if !config.RootCAs.AppendCertsFromPEM(authority) {
		return nil, fmt.Errorf("%w: %s holds no certificate", errSecurityDir, d.path("ca.crt"))
	}
	for _, name := range []string{"own", "tls"} {
		if _, err := os.Stat(d.path(name + ".crt")); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		own, err := tls.LoadX509KeyPair(d.path(name+".crt"), d.path(name+".key"))
		if err != nil {
			return nil, fmt.Errorf("%w: %s: %w", errSecurityDir, d, err)
		}
		config.Certificates = []tls.Certificate{own}
		break
	}
	return config, nil
}

func (d securityDir) authorize(header http.Header) error {
	if d == "" {
		return nil
	}
	data, err := os.ReadFile(d.path("token"))
	token := strings.TrimSpace(strings.TrimPrefix(string(data), "\uFEFF"))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("%w: %w", errSecurityDir, err)
	case strings.ContainsFunc(token, unicode.IsControl):
		return fmt.Errorf("%w: %s is not one line of text", errSecurityDir, d.path("token"))
	}
	header.Set("Authorization", "Bearer "+token)
	return nil
}

// isSecurityError reports whether either side refused the other's credentials or protocol.
func isSecurityError(err error) bool {
	return errors.Is(err, errSecurityDir) ||
		strings.Contains(err.Error(), "remote error: tls:") // The peer's alert has no exported type.
}
