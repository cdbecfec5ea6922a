package client

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/internal/textfile/rawfile"
)

// An HTTP/2 connection is pinged when nothing has arrived on it for pingAfter, and closed if there is no reply within pingTimeout.
// Otherwise calls would keep failing on a dead connection while new connections would work.
const (
	pingAfter   = 10 * time.Second
	pingTimeout = 5 * time.Second
)

// filesLookedAt is the least time between two checks of the files of a TLSConfig for changes. They are checked when a request is sent.
const filesLookedAt = time.Second

// maxPEMFile limits a file of certificates, in bytes. All public authorities together take less than a megabyte.
const maxPEMFile = 64 << 20

// tlsFiles is the content of the files of a TLSConfig.
type tlsFiles struct {
	authorities []byte // the trusted authorities in PEM; nil for the system's own
	cert, key   []byte // the client certificate and its key in PEM; nil if there is none
}

// none reports whether the TLSConfig names no files, so that there is nothing to reload.
func (f tlsFiles) none() bool { return f.authorities == nil && f.cert == nil }

func (f tlsFiles) equal(other tlsFiles) bool {
	return bytes.Equal(f.authorities, other.authorities) && bytes.Equal(f.cert, other.cert) && bytes.Equal(f.key, other.key)
}

func (t TLSConfig) read() (files tlsFiles, err error) {
	if (t.ClientCert == "") != (t.ClientKey == "") {
		return files, fmt.Errorf("a client certificate needs its key, and the key its certificate: only one is given")
	}

	files.authorities, err = t.authorities()
	if err != nil || t.ClientCert == "" {
		return files, err
	}

	files.cert, err = rawfile.ReadASCII(t.ClientCert, maxPEMFile)
	if err == nil {
		files.key, err = rawfile.ReadASCII(t.ClientKey, maxPEMFile)
	}
	if err != nil {
		return files, fmt.Errorf("load client certificate: %w", err)
	}
	return files, nil
}

// authorities returns the PEM files of the trusted authorities as one text: CACert, or else the files in CAPath. It returns nil if neither
// is set, which means the system's own.
func (t TLSConfig) authorities() ([]byte, error) {
	names := []string{t.CACert}
	switch {
	case t.CACert != "":
	case t.CAPath != "":
		entries, err := os.ReadDir(t.CAPath)
		if err != nil {
			return nil, fmt.Errorf("read certificate directory: %w", err)
		}
		names = names[:0]
		for _, entry := range entries {
			names = append(names, filepath.Join(t.CAPath, entry.Name()))
		}
	default:
		return nil, nil
	}

	// The result is not nil even for an empty directory, which must not make the client trust the system's authorities.
	all := []byte{}
	for _, name := range names {
		// CAPath may hold other things too: a Java trust store, or the directories of a Kubernetes volume, also behind a link.
		pem, err := rawfile.ReadASCII(name, maxPEMFile)
		if t.CACert == "" && (errors.Is(err, rawfile.ErrBinary) || isDirectory(name)) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read certificate: %w", err)
		}

		all = append(append(all, pem...), '\n')
	}
	return all, nil
}

// isDirectory reports whether name leads to a directory. It also reports true if nothing is there, as for a file that is being replaced.
func isDirectory(name string) bool {
	info, err := os.Stat(name)
	return (err == nil && info.IsDir()) || errors.Is(err, fs.ErrNotExist)
}

// transport makes a transport with the given content of the files.
func (t TLSConfig) transport(files tlsFiles) (*http.Transport, error) {
	config := &tls.Config{
		MinVersion:         tls.VersionTLS12,
		ServerName:         t.ServerName,
		InsecureSkipVerify: t.SkipVerify,
	}

	if files.authorities != nil {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(files.authorities) {
			return nil, fmt.Errorf("no PEM certificate in %s%s", t.CACert, t.CAPath)
		}
	}

	if files.cert != nil {
		pair, err := tls.X509KeyPair(files.cert, files.key)
		if err != nil {
			return nil, fmt.Errorf("load client certificate: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}

	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = config
	transport.ForceAttemptHTTP2 = true
	transport.HTTP2 = &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout}

	// A program with many Renewers should reuse its connections. By default, net/http keeps only two idle ones for each host.
	transport.MaxIdleConnsPerHost = 100
	return transport, nil
}
