package aws_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
)

// Without a deadline of the caller, each attempt ends after 10 seconds and the call after 30.
func TestACallToAHangingAWSEnds(t *testing.T) {
	for retries, want := range map[int]time.Duration{0: 10 * time.Second, 10: 30 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			m := newMount(t)
			l, _ := m.issue("creds/full", nil)
			m.write("config/root", map[string]any{"max_retries": retries})
			m.server.Plant(awstest.Fault{Kind: awstest.HangBefore})
			begin := time.Now()
			err := m.destroy(t.Context(), m.engine, l)
			switch took := time.Since(begin); {
			case err == nil || backend.IsPermanent(err):
				t.Errorf("with %d retries: got %v, want a temporary error", retries, err)
			case took != want:
				t.Errorf("with %d retries: the call took %v, want %v", retries, took, want)
			}
		})
	}
}

// Each source of the node's credentials is a server on the simulated network, which the SDK can reach only through the engine's
// dialer. All are at loopback addresses, so that a connection past the dialer stays on this machine.
func TestTheNodesCredentialsAreFetchedThroughItsDialer(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("a web identity"), 0o600); err != nil {
		t.Fatal(err)
	}

	for source, env := range map[string]map[string]string{
		"AWS_EC2_METADATA_SERVICE_ENDPOINT":  {"AWS_EC2_METADATA_DISABLED": "false"},
		"AWS_CONTAINER_CREDENTIALS_FULL_URI": {},
		"AWS_ENDPOINT_URL_STS": {"AWS_WEB_IDENTITY_TOKEN_FILE": file, "AWS_ROLE_ARN": roleARN,
			"AWS_DEFAULTS_MODE": "standard"},
	} {
		t.Run(source, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMount(t)
				srv := m.dialer.NewServer(t, credentialSource(m.server.Key))
				srv.Start()

				clearEnvironment(t)
				t.Setenv(source, srv.URL)
				for name, value := range env {
					t.Setenv(name, value)
				}

				m.write("config/root", map[string]any{"access_key": "", "secret_key": ""})
				m.usable()
			})
		})
	}
}

// clearEnvironment hides the AWS settings of the user who runs the test, and the machine's metadata service.
func clearEnvironment(t *testing.T) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	none := filepath.Join(t.TempDir(), "none")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", none)
	t.Setenv("AWS_CONFIG_FILE", none)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
}

// credentialSource hands out a key as the instance metadata service, a container's endpoint and STS do.
func credentialSource(key awstest.Key) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		const expiry = "2100-01-01T00:00:00Z"
		switch {
		case r.Method == http.MethodPut:
			w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "300")
			fmt.Fprint(w, "token")
		case r.Method == http.MethodPost:
			fmt.Fprintf(w, "<R><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>%s</AccessKeyId>"+
				"<SecretAccessKey>%s</SecretAccessKey><SessionToken></SessionToken><Expiration>%s</Expiration>"+
				"</Credentials></AssumeRoleWithWebIdentityResult></R>", key.ID, key.Secret, expiry)
		case strings.HasSuffix(r.URL.Path, "/security-credentials/"):
			fmt.Fprint(w, "role")
		default:
			fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":%q,"Expiration":%q}`, key.ID, key.Secret, expiry)
		}
	}
}
