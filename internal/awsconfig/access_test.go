package awsconfig

import (
	"crypto/x509"
	"net/http"
	"os"
	"testing"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"

	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestABundleAddsToTheCAsOfTheSystem(t *testing.T) {
	public, private := certtest.New(t), certtest.New(t)
	for name, value := range map[string]string{"SSL_CERT_FILE": public.Path("ca.pem"), "AWS_CA_BUNDLE": private.Path("ca.pem"),
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_PROFILE": ""} {
		t.Setenv(name, value)
	}

	want, err := x509.SystemCertPool()
	switch text, _ := os.ReadFile(private.Path("ca.pem")); {
	case err != nil:
		t.Fatalf("the CAs of the system: %v", err)
	case !want.AppendCertsFromPEM(text):
		t.Fatal("the bundle contains no CA")
	}

	service, _, err := Access{AccessKey: "id", SecretKey: "secret"}.Load(t.Context(), dialtest.InMemory())
	switch {
	case err != nil:
		t.Errorf("load the configuration of a service: %v", err)
	case !service.HTTPClient.(*http.Client).Transport.(Transport).Next.(*http.Transport).TLSClientConfig.RootCAs.Equal(want):
		t.Error("the client of a service has other CAs than those of the system and the bundle")
	}

	node, err := LoadNode(t.Context(), dialtest.InMemory())
	switch {
	case err != nil:
		t.Errorf("load the configuration of the node: %v", err)
	case !node.HTTPClient.(*awshttp.BuildableClient).GetTransport().TLSClientConfig.RootCAs.Equal(want):
		t.Error("the client that gets credentials has other CAs than those of the system and the bundle")
	}
}
