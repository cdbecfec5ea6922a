//go:build integration

package conformance

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// wrap makes a client's request with a wrapped response, and returns that response and the wrapping token.
func wrap(t *testing.T, c sdk, path, ttl string, data map[string]any) (*secret, string) {
	t.Helper()
	c.Wrap(path, ttl)
	s := must[*secret](t)(c.Write(path, data))
	switch {
	case s.WrapInfo == nil:
		t.Fatalf("%s is answered as %+v, want wrap_info", path, s)
	case s.WrapInfo.Token == "":
		t.Fatalf("%s is wrapped as %+v, want a wrapping token", path, s.WrapInfo)
	case s.Data != nil:
		t.Fatalf("%s is wrapped and has the data %v, want none", path, s.Data)
	case s.Auth != nil:
		t.Fatalf("%s is wrapped and has the auth %+v, want none", path, s.Auth)
	case s.LeaseID != "":
		t.Fatalf("%s is wrapped and has the lease %s, want none", path, s.LeaseID)
	}
	return s, s.WrapInfo.Token
}

const badWrapping = "* wrapping token is not valid or does not exist"

// wantUnusable fails the test if any node still accepts a wrapping token.
func wantUnusable(t *testing.T, at func(int) sdk, token string) {
	t.Helper()
	for node := 1; node <= 3; node++ {
		c := at(node)
		_, err := c.Unwrap(token)
		refused(t, c, err, 400)
		if lastLine(err) != badWrapping {
			t.Errorf("refused with %v, want %q", err, badWrapping)
		}
	}
}

func TestClientsWrapping(t *testing.T) {
	path := mount(t, "lease", nil)
	withEach(t, func(t *testing.T, at func(int) sdk) {
		s := must[*secret](t)
		base := path + "/" + unique("jobs")
		wrapped, token := wrap(t, at(1), base, "90s", map[string]any{"ttl": "1h", "data": map[string]any{"host": "ci-7"}})
		info := wrapped.WrapInfo
		if info.TTL != 90 {
			t.Errorf("wrapped for %d s, want 90", info.TTL)
		}
		if info.CreationPath != base {
			t.Errorf("wrapped at the path %s, want %s", info.CreationPath, base)
		}
		if info.Accessor == "" {
			t.Errorf("wrap_info is %+v, want an accessor", info)
		}
		if time.Since(info.CreationTime) > time.Minute {
			t.Errorf("wrapped at %v, want within the last minute", info.CreationTime)
		}

		for node := 1; node <= 3; node++ { // a lookup needs no token and takes no use
			c := at(node)
			c.ClearToken()
			d := s(c.Write("sys/wrapping/lookup", map[string]any{"token": token})).Data
			if d["creation_path"] != base {
				t.Errorf("node %d: lookup: creation_path = %v, want %s", node, d["creation_path"], base)
			}
			if fmt.Sprint(d["creation_ttl"]) != "90" {
				t.Errorf("node %d: lookup: creation_ttl = %v, want 90", node, d["creation_ttl"])
			}
			if d["creation_time"] == nil {
				t.Errorf("node %d: lookup answers %v, want a creation_time", node, d)
			}
		}

		next := s(at(3).Write("sys/wrapping/rewrap", map[string]any{"token": token})).WrapInfo
		if next.Token == token {
			t.Error("rewrapped with the same token, want a new one")
		}
		if next.TTL != 90 {
			t.Errorf("rewrapped for %d s, want 90", next.TTL)
		}
		if next.CreationPath != base {
			t.Errorf("rewrapped at the path %s, want %s", next.CreationPath, base)
		}
		wantUnusable(t, at, token)

		opened := s(at(2).Unwrap(next.Token))
		if !strings.HasPrefix(opened.LeaseID, base+"/") {
			t.Errorf("unwrapped the lease %q, want one below %s/", opened.LeaseID, base)
		}
		if opened.LeaseDuration != 3600 {
			t.Errorf("the unwrapped lease lasts %d s, want 3600", opened.LeaseDuration)
		}
		if !opened.Renewable {
			t.Error("the unwrapped lease is not renewable")
		}
		if opened.Data["host"] != "ci-7" {
			t.Errorf("the unwrapped lease has the data %v, want the host ci-7", opened.Data)
		}

		s(at(1).Renew(opened.LeaseID, 60))
		wantUnusable(t, at, next.Token)

		short, token := wrap(t, at(2), base, "1s", nil)
		eventually(t, "a wrapping token ends", func() bool {
			_, err := at(0).Write("sys/wrapping/lookup", map[string]any{"token": token})
			return err != nil
		})
		if age := logTime(t).Sub(short.WrapInfo.CreationTime); age < time.Second {
			t.Errorf("a wrapping token of 1s ended after %v", age)
		}
		wantUnusable(t, at, token)
		wantUnusable(t, at, s(at(0).CreateToken(tokenRequest{TTL: "1h"})).Auth.ClientToken) // an ordinary token is not a wrapping token
	})
}

// TestClientsWrapEverything: tokens, reads, lists and a caller's own values are unchanged after they were wrapped and unwrapped.
func TestClientsWrapEverything(t *testing.T) {
	withEach(t, func(t *testing.T, at func(int) sdk) {
		s := must[*secret](t)
		made, token := wrap(t, at(1), "auth/token/create", "5m", map[string]any{"policies": []string{"default"}, "ttl": "1h"})
		self := at(2) // a client that has only the wrapping token can use it as its own token
		self.SetToken(token)
		auth := s(self.Unwrap("")).Auth
		switch {
		case auth == nil:
			t.Error("unwrapped no token")
		case auth.Accessor != made.WrapInfo.WrappedAccessor:
			t.Errorf("the unwrapped token has the accessor %s, want %s", auth.Accessor, made.WrapInfo.WrappedAccessor)
		case auth.LeaseDuration != 3600:
			t.Errorf("the unwrapped token lasts %d s, want 3600", auth.LeaseDuration)
		}
		s(as(at, auth.ClientToken).LookupSelf())
		wantUnusable(t, at, token)

		_, token = wrap(t, at(3), "sys/wrapping/wrap", "5m", map[string]any{"password": "s3cret", "n": 7})
		own := s(at(1).Unwrap(token)).Data
		if fmt.Sprint(own) != "map[n:7 password:s3cret]" {
			t.Errorf("unwrapped %v, want the values that were wrapped", own)
		}

		// By default, the clients ask for a wrapping TTL of five minutes.
		if i := s(at(2).Write("sys/wrapping/wrap", map[string]any{"a": 1})).WrapInfo; i == nil || i.TTL != 300 {
			t.Errorf("wrapped as %+v, want a time of 300 s", i)
		}

		c := at(3)
		c.Wrap("sys/policies/acl", "60")
		listed := s(c.List("sys/policies/acl")).WrapInfo
		if keys := s(at(1).Unwrap(listed.Token)).Data["keys"]; !strings.HasPrefix(fmt.Sprint(keys), "[default ") {
			t.Errorf("unwrapped the keys %v, want the names of policies", keys)
		}
		c.Wrap("auth/token/lookup-self", "1m")
		read := s(c.Read("auth/token/lookup-self")).WrapInfo
		if d := s(at(2).Unwrap(read.Token)).Data; d["id"] != cluster.Token {
			t.Errorf("unwrapped %v, want what lookup-self answers", d)
		}

		// A wrapping token cannot be used for anything else, and such an attempt does not use it up.
		_, token = wrap(t, at(0), "sys/wrapping/wrap", "5m", nil)
		for node := 1; node <= 3; node++ {
			c := at(node)
			c.SetToken(token)
			_, err := c.LookupSelf()
			refused(t, c, err, 403)
		}
		s(at(1).Unwrap(token))
	})
}

// TestClientsRacingUnwraps: many clients unwrap the same token at the same time on different nodes, and only one succeeds.
// Rewrapping the response counts as one of these attempts.
func TestClientsRacingUnwraps(t *testing.T) {
	withEach(t, func(t *testing.T, at func(int) sdk) {
		for round := range 8 {
			contest{calls: 12, wins: 1, status: 400}.run(t, at, func() func(sdk) error {
				_, token := wrap(t, at(0), "sys/wrapping/wrap", "5m", map[string]any{"round": round})
				turn := make(chan bool, 12)
				for i := range 12 {
					turn <- round%2 == 1 && i%4 == 0
				}

				return func(c sdk) error {
					if <-turn {
						_, err := c.Write("sys/wrapping/rewrap", map[string]any{"token": token})
						return err
					}
					s, err := c.Unwrap(token)
					if err == nil && fmt.Sprint(s.Data["round"]) != fmt.Sprint(round) {
						t.Errorf("unwrapped %v, want what was wrapped", s.Data)
					}
					return err
				}
			})
		}
	})
}
