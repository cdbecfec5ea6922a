package releases

import (
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
)

// passwordPrompts are the messages with which each kind of server makes a client send its password in clear text.
var passwordPrompts = map[string]string{
	"postgresql": "R\x00\x00\x00\x08\x00\x00\x00\x03", // AuthenticationCleartextPassword
	"redis":      "-NOAUTH Authentication required.\r\n",
	"rabbitmq":   "", // every request has it
}

// transcript keeps what is written to it. It is safe for concurrent use.
type transcript struct {
	mu   sync.Mutex
	text strings.Builder
}

func (t *transcript) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.Write(p)
}

func (t *transcript) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String()
}

// listen listens on an address of the simulated network until the end of the test.
func (s *site) listen(address string) net.Listener {
	host := s.network.Host("targets")
	listener, err := host.Listen(address)
	check(s.t, err)
	s.t.Cleanup(func() {
		listener.Close()
		host.ResetConnections()
	})
	return listener
}

// startServices runs the services of the recording, and returns what the audit devices send.
func (s *site) startServices() (audit *transcript) {
	aws := awstest.NewHandler(awstest.Account, func(serial int) awstest.Key {
		if serial == 1 {
			return s.Services.AWSKey
		}
		return awstest.Key{ID: fmt.Sprintf("AKIA%016d", serial), Secret: "made-up"}
	})
	go http.Serve(s.listen(s.Services.AWS), aws)
	go http.Serve(s.listen(s.Services.Web), webServices())

	audit = new(transcript)
	go collect(s.listen(s.Services.Audit), "", audit)
	return audit
}

// checkAudit checks that each recorded socket device still writes.
func (s *site) checkAudit(audit *transcript) {
	for _, read := range s.Reads {
		name, isDevice := strings.CutPrefix(read.Call.Path, "sys/audit-hash/")
		if isDevice && strings.HasSuffix(name, "socket") && !strings.Contains(audit.String(), name+":{") {
			s.t.Errorf("the audit device %s has written nothing", name)
		}
	}
}

// checkAccounts checks the sealed passwords of Leasehold's own accounts. It listens where their servers were, and lets the leader log in
// there. No server responds, so each issuance fails.
func (s *site) checkAccounts() {
	heard := make(map[string]*transcript)
	for _, a := range s.Accounts {
		if heard[a.Address] == nil {
			heard[a.Address] = new(transcript)
			go collect(s.listen(a.Address), passwordPrompts[a.Kind], heard[a.Address])
		}
		go call{Method: "GET", Path: a.Creds, Token: s.RootToken}.send(s.client, s.urls[0])
	}

	for _, a := range s.Accounts {
		s.await(func() error {
			if got := decodeBasicAuth(heard[a.Address].String()); !strings.Contains(got, a.Password) {
				return fmt.Errorf("%s: the server got %.500q, want the password %q", a.Creds, got, a.Password)
			}
			return nil
		})
	}
}

var basicAuth = regexp.MustCompile(`Basic \S+`)

// decodeBasicAuth makes the accounts in HTTP requests readable.
func decodeBasicAuth(requests string) string {
	return basicAuth.ReplaceAllStringFunc(requests, func(value string) string {
		account, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(value, "Basic "))
		return string(account)
	})
}
