package main

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/test/harness"
)

const day = 24 * time.Hour

// pki is a certificate authority for servers and their clients.
type pki struct {
	t *testing.T
	certtest.PKI
}

func newPKI(t *testing.T) pki { return pki{t, certtest.New(t)} }

// client trusts the authority, and presents the certificate own unless that is "".
func (p pki) client(own string) *http.Client {
	p.t.Helper()
	roots := x509.NewCertPool()
	text, err := os.ReadFile(p.Path("ca.pem"))
	if err != nil {
		p.t.Fatalf("read the authority: %v", err)
	}
	if !roots.AppendCertsFromPEM(text) {
		p.t.Fatalf("ca.pem holds no certificate: %q", text)
	}
	conf := &tls.Config{RootCAs: roots}
	if own != "" {
		pair, err := tls.LoadX509KeyPair(p.Path(own+".pem"), p.Path(own+"-key.pem"))
		if err != nil {
			p.t.Fatal(err)
		}
		conf.Certificates = []tls.Certificate{pair}
	}
	return &http.Client{Timeout: harness.WaitLimit, Transport: &http.Transport{TLSClientConfig: conf, ForceAttemptHTTP2: true}}
}

// secured returns the flags of a node with TLS in a cluster of one.
func (p pki) secured() []string {
	args, _ := single(p.t, key(1))
	return append(args, "-node-id=n1", "-listener-tls-cert-file="+p.Path("n1.pem"), "-listener-tls-key-file="+p.Path("n1-key.pem"),
		"-cluster-tls-ca-file="+p.Path("ca.pem"), "-cluster-tls-cert-file="+p.Path("n1.pem"), "-cluster-tls-key-file="+p.Path("n1-key.pem"))
}

// awaitURL returns the API's URL from the server's output.
func (s *process) awaitURL() string {
	s.t.Helper()
	return s.awaitMatch(`api +(https?://\S+) `)[1]
}

// getHealth sends a health request, and reports whether it reused a connection.
func getHealth(c *http.Client, url string) (*http.Response, bool, error) {
	reused := false
	req, err := http.NewRequest("GET", url+"/v1/sys/health?uninitcode=200&standbycode=200", nil)
	if err != nil {
		return nil, false, err
	}
	trace := &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) { reused = got.Reused }}
	resp, err := c.Do(req.WithContext(httptrace.WithClientTrace(req.Context(), trace)))
	if err != nil {
		return nil, false, err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return resp, reused, err
}

// T7 (eavesdropping): the API accepts only TLS 1.3, supports HTTP/2 and refuses plain HTTP, and the startup block
// says so. The same binary reaches it, as the health check of a container does.
func TestT7_TheAPIUnderTLS(t *testing.T) {
	p := newPKI(t)
	p.Write("n1", cert.Request{Node: "n1"})
	s := startServer(t, p.secured()...)
	url := s.awaitURL()
	s.awaitMatch(`\n  tls     api 1\.3, until \S+ \S+; peers 1\.3, both sides, until`)
	if !strings.HasPrefix(url, "https://") {
		t.Fatalf("address: got %s, want https", url)
	}

	c := p.client("")
	resp, _, err := getHealth(c, url)
	if err != nil {
		t.Fatal(err)
	}
	if resp.TLS.Version != tls.VersionTLS13 {
		t.Errorf("TLS version = %x, want 1.3", resp.TLS.Version)
	}
	if resp.Proto != "HTTP/2.0" {
		t.Errorf("protocol = %s, want HTTP/2.0", resp.Proto)
	}

	old := p.client("")
	old.Transport.(*http.Transport).TLSClientConfig.MaxVersion = tls.VersionTLS12
	if _, _, err := getHealth(old, url); err == nil {
		t.Error("TLS 1.2 was spoken")
	}

	if _, _, err := getHealth(&http.Client{Timeout: harness.WaitLimit}, url); err == nil {
		t.Error("a client that does not know the authority was content")
	}

	plainStatus, body := get("http"+strings.TrimPrefix(url, "https")+"/v1/sys/health", "")
	if plainStatus != 400 {
		t.Errorf("in plain http: got %d %s, want 400", plainStatus, body)
	}
	if strings.Contains(body, "initialized") {
		t.Errorf("in plain http: got %s, want nothing of the node's health", body)
	}

	eventuallyServes(t, c, url)
	status := startTool(t, []string{"VAULT_ADDR=" + url, "VAULT_CACERT=" + p.Path("ca.pem")}, "status")
	if code := status.awaitEnd(); code != 0 {
		t.Errorf("leasehold status: exit code = %d, want 0\n%s", code, status.output())
	}
	if !strings.Contains(status.output(), "Sealed") {
		t.Errorf("leasehold status: got\n%s\nwant Sealed in it", status.output())
	}

	bare := startTool(t, []string{"VAULT_ADDR=" + url}, "status")
	if code := bare.awaitEnd(); code != 1 {
		t.Errorf("leasehold status without the authority: exit code = %d, want 1\n%s", code, bare.output())
	}
	if !strings.Contains(bare.output(), "VAULT_CACERT") {
		t.Errorf("leasehold status without the authority: got\n%s\nwant the remedy, VAULT_CACERT", bare.output())
	}
}

// eventuallyServes waits until the node is the leader and initialized.
func eventuallyServes(t *testing.T, c *http.Client, url string) {
	t.Helper()
	harness.Eventually(t, "the node serves", func() bool {
		resp, err := c.Get(url + "/v1/sys/health")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
}

// T7 (eavesdropping): a running node reads its certificates again when the files change, and at SIGHUP. Invalid files
// are logged and have no other effect. Existing connections stay open.
func TestT7_CertificatesAreReloaded(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	p.Write("n1", cert.Request{Node: "n1"})
	s := startServer(t, append(p.secured(), "-log-format=json")...)
	url := s.awaitMatch(`"api":"(https://\S+) `)[1]
	serial := func(c *http.Client) string {
		t.Helper()
		resp, _, err := getHealth(c, url)
		if err != nil {
			t.Fatal(err)
		}
		return resp.TLS.PeerCertificates[0].SerialNumber.String()
	}
	eventuallyServes(t, p.client(""), url) // until then it sheds its connections
	kept := p.client("")
	first := serial(kept)

	p.WriteFile("n1.pem", []byte("broken"))
	s.hangUp()
	s.awaitMatch(
		`"level":"ERROR","msg":"a certificate was not replaced: the previous one stays in use".*"setting":"listener.tls_cert_file"`)
	s.awaitMatch(`"level":"ERROR","msg":"a certificate was not replaced: the previous one stays in use".*"setting":"cluster_tls.cert_file"`)
	if got := serial(p.client("")); got != first {
		t.Error("a broken file changed the certificate")
	}

	p.Write("n1", cert.Request{Node: "n1"})
	s.hangUp()
	s.awaitMatch(`"msg":"a certificate was replaced".*"setting":"listener.tls_cert_file"`)
	s.awaitMatch(`"msg":"a certificate was replaced".*"setting":"cluster_tls.cert_file"`)
	second := serial(p.client(""))
	if second == first {
		t.Error("after SIGHUP a new connection sees the old certificate")
	}
	switch resp, reused, err := getHealth(kept, url); {
	case err != nil:
		t.Errorf("the connection of before: %v", err)
	case !reused:
		t.Error("the connection of before was not used again")
	case resp.TLS.PeerCertificates[0].SerialNumber.String() != first:
		t.Errorf("the connection of before has the certificate %s, want %s", resp.TLS.PeerCertificates[0].SerialNumber, first)
	}

	p.Write("n1", cert.Request{Node: "n1"})
	harness.Eventually(t, "a changed file is noticed without a signal", func() bool { return serial(p.client("")) != second })
}

func (s *process) hangUp() {
	s.t.Helper()
	if err := s.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		s.t.Fatal(err)
	}
}

// SIGHUP reads the log level again; an invalid configuration file has no effect.
func TestSIGHUPReadsTheLogLevelAgain(t *testing.T) {
	p := newPKI(t)
	p.Write("n1", cert.Request{Node: "n1"})
	file := p.Path("level.hcl")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	write("log_level = \"info\"\n")
	s := startServer(t, append(p.secured(), "-config="+file)...)
	url := s.awaitURL()

	write("log_level = \"loud\"\n")
	s.hangUp()
	s.awaitMatch(`level=ERROR msg="the settings were not reloaded".*loud`)

	write("log_level = \"debug\"\nmax_clock_skew = \"3s\"\nui = false\n")
	s.hangUp()
	s.awaitMatch(`msg=reloading.*log_level=debug was=INFO`)
	s.awaitMatch(`level=WARN msg="some changed settings only take effect after a restart: restart this node to use them"` +
		`.* settings="max_clock_skew, ui"`)

	if _, _, err := getHealth(&http.Client{Timeout: harness.WaitLimit}, url); err == nil {
		t.Error("a client that does not know the authority was content")
	}
	s.awaitMatch(`level=DEBUG .*TLS handshake error`)
}

// T7 (eavesdropping): if authorities for clients are configured, a client without a certificate of theirs gets no
// response.
func TestT7_ClientsMustShowACertificate(t *testing.T) {
	p, other := newPKI(t), newPKI(t)
	p.Write("n1", cert.Request{Node: "n1"})
	p.Write("ann", cert.Request{Client: "ann"})
	other.Write("eve", cert.Request{Client: "eve"})
	s := startServer(t, append(p.secured(), "-listener-tls-client-ca-file="+p.Path("ca.pem"))...)
	url := s.awaitURL()
	s.awaitMatch(`tls     api 1\.3 with clients' certificates`)
	if _, _, err := getHealth(p.client("ann"), url); err != nil {
		t.Errorf("with a certificate: %v", err)
	}
	if _, _, err := getHealth(p.client(""), url); err == nil {
		t.Error("without a certificate: got an answer")
	}
	eve := other.client("eve")
	eve.Transport.(*http.Transport).TLSClientConfig.RootCAs = p.client("").Transport.(*http.Transport).TLSClientConfig.RootCAs
	if _, _, err := getHealth(eve, url); err == nil {
		t.Error("with a certificate of another authority: got an answer")
	}
}

// A node does not start with invalid certificates, and names the setting.
func TestUnusableCertificates(t *testing.T) {
	p := newPKI(t)
	p.Write("n1", cert.Request{Node: "n1"})
	p.Write("n2", cert.Request{Node: "n2"})
	p.Write("ended", cert.Request{Node: "n1", Now: time.Now().Add(-3 * day), Lifetime: day})
	for name, tt := range map[string]struct{ flag, file, want string }{
		"missing":     {"-listener-tls-cert-file", "none.pem", "listener.tls_cert_file: open "},
		"another key": {"-listener-tls-key-file", "n2-key.pem", "private key does not match"},
		"ended":       {"-listener-tls-cert-file", "ended.pem", "private key does not match"},
		"no PEM":      {"-cluster-tls-ca-file", "n1-key.pem", "contains no PEM certificate"},
	} {
		t.Run(name, func(t *testing.T) { refused(t, append(p.secured(), tt.flag+"="+p.Path(tt.file)), tt.want) })
	}
	refused(t, append(p.secured(), "-node-id=n2"), "cluster_tls.cert_file: ", "the certificate belongs to node n1, not to n2")
	refused(t, append(p.secured(), "-listener-tls-cert-file="+p.Path("ended.pem"), "-listener-tls-key-file="+p.Path("ended-key.pem")),
		"listener.tls_cert_file: ", "is valid from", "create another certificate")
}

// The created files are accessible only by their owner.
func TestMadeFilesArePrivate(t *testing.T) {
	dir := t.TempDir()
	tool := startTool(t, nil, "tls", "ca", "create", "-out="+filepath.Join(dir, "made", "ca"))
	if code := tool.awaitEnd(); code != 0 {
		t.Fatalf("exit code %d\n%s", code, tool.output())
	}
	for name, want := range map[string]os.FileMode{"made": 0o700, "made/ca.pem": 0o600, "made/ca-key.pem": 0o600} {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if info.Mode().Perm() != want {
			t.Errorf("%s: got %v, want mode %o", name, info.Mode(), want)
		}
	}
}
