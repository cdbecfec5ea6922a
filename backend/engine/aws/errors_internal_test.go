package aws

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

func TestT33_AFailureShowsNoValueOfTheNodes(t *testing.T) {
	client := http.Client{Transport: &http.Transport{
		Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: "private.invalid:3128"}),
		DialContext: func(_ context.Context, _, addr string) (net.Conn, error) {
			return nil, errors.New("no route to " + addr)
		},
	}}
	_, ofProxy := client.Get("https://iam.invalid")

	_, ofProfile := config.LoadSharedConfigProfile(t.Context(), "private", func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles, o.CredentialsFiles = []string{os.DevNull}, []string{os.DevNull}
	})

	for want, err := range map[string]error{"proxy": &smithyhttp.RequestSendError{Err: ofProxy}, "profile": ofProfile} {
		got := newFailure("a call", err, nil).Error()
		if strings.Contains(got, "private") {
			t.Errorf("got %q, want the %s without its name", got, want)
		}
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want it to mention the %s", got, want)
		}
	}
}
