package client

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// renewsAll grants every renewal at once.
type renewsAll struct{}

func (renewsAll) RoundTrip(*http.Request) (*http.Response, error) {
	body := io.NopCloser(strings.NewReader(`{"lease_id":"a/b","renewable":true,"lease_duration":60}`))
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: body}, nil
}

// A late retry has less time than its usual wait. The test is inside the package, since a Renewer's retries come at random times.
func TestALateRenewalDoesNotWaitPastItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New(Config{Address: "http://n1:8200", Transport: renewsAll{}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := c.joinRenewal(ctx, "a/b", 0, time.Now().Add(time.Hour)); err != nil {
			t.Error(err)
		}
	})
}
