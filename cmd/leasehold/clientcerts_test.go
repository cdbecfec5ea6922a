//go:build system

package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	vault "github.com/hashicorp/vault/api"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/testonly/porttest"
	"github.com/leasehold/leasehold/test/harness"
)

// The header in which the tests' proxy forwards certificates, and the proxy's address.
const (
	proxyHeader = "X-Client-Cert"
	proxyAddr   = "127.0.0.2"
)

// tlsNodes are three nodes with TLS that trust a proxy.
type tlsNodes struct {
	pki
	nodes []*process
	urls  []string
}

func startTLSNodes(t *testing.T) *tlsNodes {
	c := &tlsNodes{pki: newPKI(t)}
	var gossip []string
	for range 3 {
		gossip = append(gossip, porttest.FreeAddr(t))
	}
	c.WriteFile("gossip.key", []byte(base64.StdEncoding.EncodeToString([]byte("a gossip key of thirty-two bytes"))))

	for i := range 3 {
		id := fmt.Sprintf("n%d", i+1)
		c.Write(id, cert.Request{Node: id})
		args, _ := single(t, key(1))
		args = append(args, "-node-id="+id, "-bootstrap-expect=3", "-bootstrap-root-token=root-of-three",
			"-listener-tls-cert-file="+c.Path(id+".pem"), "-listener-tls-key-file="+c.Path(id+"-key.pem"),
			"-listener-x-forwarded-for-client-cert-header="+proxyHeader, "-listener-x-forwarded-for-client-cert-header-decoders=URL",
			"-listener-x-forwarded-for-authorized-addrs="+proxyAddr,
			"-cluster-tls-ca-file="+c.Path("ca.pem"), "-cluster-tls-cert-file="+c.Path(id+".pem"),
			"-cluster-tls-key-file="+c.Path(id+"-key.pem"),
			"-gossip-address="+gossip[i], "-gossip-key-file="+c.Path("gossip.key"),
			"-gossip-retry-join="+strings.Join(gossip, ","))
		c.nodes = append(c.nodes, startSteady(t, nil, args...))
	}

	for i, n := range c.nodes {
		c.urls = append(c.urls, n.awaitURL())
		harness.Eventually(t, fmt.Sprintf("node %d serves", i+1), func() bool {
			_, err := c.vault(c.urls[i], "", "root-of-three").Auth().Token().LookupSelf()
			return err == nil
		})
	}
	return c
}

// vault returns Vault's own client, with the certificate own unless that is "".
func (p pki) vault(url, own, token string) *vault.Client {
	p.t.Helper()
	conf := vault.DefaultConfig()
	conf.Address, conf.MaxRetries = url, 0
	of := &vault.TLSConfig{CACert: p.Path("ca.pem")}
	if own != "" {
		of.ClientCert, of.ClientKey = p.Path(own+".pem"), p.Path(own+"-key.pem")
	}
	if err := conf.ConfigureTLS(of); err != nil {
		p.t.Fatal(err)
	}
	c, err := vault.NewClient(conf)
	if err != nil {
		p.t.Fatal(err)
	}
	c.SetToken(token)
	return c
}

// asked reports whether a node requests a certificate on a new connection, and whether it resumed an earlier session.
func (p pki) asked(url string, sessions tls.ClientSessionCache) (asked, resumed bool) {
	p.t.Helper()
	roots := x509.NewCertPool()
	text, err := os.ReadFile(p.Path("ca.pem"))
	if err != nil {
		p.t.Fatalf("read the authority: %v", err)
	}
	if !roots.AppendCertsFromPEM(text) {
		p.t.Fatalf("ca.pem holds no certificate: %q", text)
	}

	conn, err := tls.Dial("tcp", strings.TrimPrefix(url, "https://"), &tls.Config{RootCAs: roots, ClientSessionCache: sessions,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			asked = true
			return new(tls.Certificate), nil
		}})
	if err != nil {
		p.t.Fatal(err)
	}
	defer conn.Close()
	// The ticket for the next connection arrives with the first response.
	fmt.Fprint(conn, "GET /v1/sys/health HTTP/1.0\r\n\r\n")
	_, _ = conn.Read(make([]byte, 1))
	return asked, conn.ConnectionState().DidResume
}

// login sends the request of "vault login -method=cert".
func login(c *vault.Client, name string) (*vault.Secret, error) {
	return c.Logical().Write("auth/cert/login", map[string]any{"name": name})
}

func wants(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range append(texts, "Code: 400") {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want %q", err, text)
		}
	}
}

// TestLoginsByCertificate: machines log in through each of three nodes, two of which forward the certificate.
func TestLoginsByCertificate(t *testing.T) {
	c := startTLSNodes(t)
	c.Write("web", cert.Request{Client: "web-1"})
	c.Write("other", cert.Request{Client: "web-2"})
	c.Write("db", cert.Request{Client: "db"})
	authority, err := os.ReadFile(c.Path("ca.pem"))
	if err != nil {
		t.Fatal(err)
	}

	root := c.vault(c.urls[0], "", "root-of-three")
	sessions := tls.NewLRUClientSessionCache(8)
	for range 2 {
		if asked, _ := c.asked(c.urls[1], sessions); asked {
			t.Error("clients are asked for a certificate without an auth method for that")
		}
	}

	if err := root.Sys().EnableAuthWithOptions("cert", &vault.EnableAuthOptions{Type: "cert"}); err != nil {
		t.Fatal(err)
	}
	if _, err := root.Logical().Write("auth/cert/certs/web", map[string]any{
		"certificate": string(authority), "allowed_common_names": "web-*", "token_ttl": "10m", "token_policies": "web",
	}); err != nil {
		t.Fatal(err)
	}

	var tokens []string
	for i, url := range c.urls {
		harness.Eventually(t, fmt.Sprintf("node %d asks for certificates", i+1), func() bool {
			asked, resumed := c.asked(url, sessions)
			if resumed && asked {
				t.Error("a session was resumed in which nobody proves to have a key")
			}
			return asked
		})
		tokens = append(tokens, c.logsIn(url, "web")...)
		c.refusesOthers(url, tokens[len(tokens)-1])
	}

	c.throughNginx(c.urls)

	if err := c.vault(c.urls[1], "", "root-of-three").Sys().RevokePrefix("auth/cert/login"); err != nil {
		t.Error(err)
	}
	for _, token := range tokens {
		if _, err := c.vault(c.urls[2], "web", token).Auth().Token().LookupSelf(); err == nil {
			t.Error("a token lives on after its prefix was revoked")
		}
	}

	for i, n := range c.nodes {
		for _, secret := range append(tokens, "BEGIN", "root-of-three") {
			if strings.Contains(n.output(), secret) {
				t.Errorf("node %d prints %q", i+1, secret)
			}
		}
	}

	if err := root.Sys().DisableAuth("cert"); err != nil {
		t.Error(err)
	}
	harness.Eventually(t, "nobody is asked any more", func() bool { asked, _ := c.asked(c.urls[2], nil); return !asked })
}

// logsIn logs in at a node with Vault's client, with and without a role name, and with the CLI. It returns the
// tokens.
func (c *tlsNodes) logsIn(url, own string) (tokens []string) {
	t := c.t
	t.Helper()
	for _, name := range []string{"web", ""} {
		client := c.vault(url, own, "")
		made, err := login(client, name)
		if err != nil {
			t.Fatalf("%s: %v", url, err)
		}

		a := made.Auth
		if a.LeaseDuration != 600 {
			t.Errorf("name %q: lease duration = %d, want 600", name, a.LeaseDuration)
		}
		if !a.Renewable {
			t.Errorf("name %q: the token is not renewable, want it renewable", name)
		}
		if a.Metadata["cert_name"] != "web" {
			t.Errorf("name %q: cert_name = %q, want web", name, a.Metadata["cert_name"])
		}
		if a.Metadata["common_name"] != "web-1" {
			t.Errorf("name %q: common_name = %q, want web-1", name, a.Metadata["common_name"])
		}
		if !strings.Contains(fmt.Sprint(a.Policies), "web") {
			t.Errorf("name %q: policies = %q, want web among them", name, a.Policies)
		}

		client.SetToken(a.ClientToken)
		self, err := client.Auth().Token().LookupSelf()
		switch {
		case err != nil:
			t.Errorf("name %q: look up the token: %v", name, err)
		case self.Data["path"] != "auth/cert/login":
			t.Errorf("name %q: path = %v, want auth/cert/login", name, self.Data["path"])
		case self.Data["display_name"] != "cert-web":
			t.Errorf("name %q: display_name = %v, want cert-web", name, self.Data["display_name"])
		}
		if _, err := client.Auth().Token().RenewSelf(60); err != nil {
			t.Errorf("renew: %v", err)
		}
		tokens = append(tokens, a.ClientToken)
	}

	tool := startTool(t, []string{"VAULT_ADDR=" + url, "VAULT_CACERT=" + c.Path("ca.pem"), "HOME=" + t.TempDir()},
		"login", "-method=cert", "-client-cert="+c.Path(own+".pem"),
		"-client-key="+c.Path(own+"-key.pem"), "-name=web", "-token-only")
	if code := tool.awaitEnd(); code != 0 {
		t.Errorf("leasehold login: got %d\n%s", code, tool.output())
	}
	return append(tokens, strings.TrimSpace(tool.output()))
}

// refusesOthers checks that a node refuses clients without a certificate or with another one, whatever headers they
// send. token belongs to web.
func (c *tlsNodes) refusesOthers(at, token string) {
	t := c.t
	t.Helper()
	text, err := os.ReadFile(c.Path("web.pem"))
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)

	bare := c.vault(at, "", token)
	_, err = login(bare, "web")
	wants(t, err, "no client certificate found", "presented none in the handshake")

	for name, value := range map[string]string{
		"X-Leasehold-Client-Cert": base64.StdEncoding.EncodeToString(block.Bytes), proxyHeader: url.PathEscape(string(text)),
	} {
		forged := c.vault(at, "", "")
		forged.AddHeader(name, value)
		_, err := login(forged, "web")
		wants(t, err, "no client certificate found", "presented none in the handshake")
	}

	_, err = bare.Auth().Token().RenewSelf(60)
	wants(t, err, "no client certificate found")
	_, err = c.vault(at, "other", token).Auth().Token().RenewSelf(60)
	wants(t, err, "client identity during renewal not matching")

	for _, name := range []string{"web", "unknown", ""} {
		_, err := login(c.vault(at, "db", ""), name)
		wants(t, err, "invalid certificate or no client certificate supplied",
			"no chain matching all constraints could be found for this login certificate")
	}
}

// throughNginx logs in through an nginx that terminates TLS, configured as in docs/auth/cert.md.
func (c *tlsNodes) throughNginx(nodes []string) {
	t, addr, dir := c.t, porttest.FreeAddr(c.t), c.t.TempDir()
	t.Helper()
	conf := "daemon off;\nerror_log stderr;\npid " + dir + "/pid;\n"
	if os.Geteuid() == 0 {
		conf += "user root;\n" // the test's directory belongs to the current user
	}
	conf += "events {}\nhttp {\naccess_log off;\nupstream nodes {\n"
	for _, n := range nodes {
		conf += "server " + strings.TrimPrefix(n, "https://") + ";\n"
	}
	conf += "}\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		conf += fmt.Sprintf("%s_temp_path %s/%s;\n", kind, dir, kind)
	}
	conf += fmt.Sprintf(`server {
listen %s ssl;
ssl_certificate %s; ssl_certificate_key %s;
ssl_verify_client optional_no_ca;
location / {
proxy_pass https://nodes; proxy_ssl_protocols TLSv1.3; proxy_bind %s;
proxy_ssl_certificate %[2]s; proxy_ssl_certificate_key %[3]s;
proxy_set_header %[5]s $ssl_client_escaped_cert;
}}}
`, addr, c.Path("n1.pem"), c.Path("n1-key.pem"), proxyAddr, proxyHeader)
	c.WriteFile("nginx.conf", []byte(conf))

	nginx := exec.Command("/usr/sbin/nginx", "-p", dir, "-c", c.Path("nginx.conf"))
	var log strings.Builder
	nginx.Stdout, nginx.Stderr = &log, &log
	if err := nginx.Start(); err != nil {
		t.Fatalf("%v: scripts/deps.sh installs it", err)
	}
	defer func() {
		_ = nginx.Process.Signal(syscall.SIGTERM) // it may have ended
		err := nginx.Wait()
		if t.Failed() {
			t.Logf("nginx: %v\n%s", err, log.String())
		}
	}()

	at := "https://" + addr
	harness.Eventually(t, "nginx serves", func() bool {
		_, err := c.vault(at, "", "root-of-three").Auth().Token().LookupSelf()
		return err == nil
	})

	for range nodes {
		made, err := login(c.vault(at, "web", ""), "web")
		if err != nil {
			t.Fatalf("log in through nginx: %v", err)
		}
		if made.Auth.Metadata["common_name"] != "web-1" {
			t.Fatalf("common_name through nginx = %q, want web-1", made.Auth.Metadata["common_name"])
		}
		if _, err := c.vault(at, "web", made.Auth.ClientToken).Auth().Token().RenewSelf(60); err != nil {
			t.Errorf("renew: %v", err)
		}

		// nginx has its own certificate, which no role accepts.
		forged := c.vault(at, "", "")
		forged.AddHeader(proxyHeader, "x")
		_, err = login(forged, "")
		wants(t, err, "no client certificate found", "the proxy forwarded none")
	}
}
