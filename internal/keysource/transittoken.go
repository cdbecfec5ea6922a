package keysource

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/textfile"
)

const maxTokenFile = 64 << 10 // bytes

// token reads the file each time, so that the token can be replaced while the node runs.
func (t Transit) token() (string, error) {
	if t.TokenFile == "" {
		return t.Token, nil
	}
	text, err := textfile.Read(t.TokenFile, maxTokenFile)
	if err != nil {
		return "", fmt.Errorf("token_file: %w", err)
	}
	switch words := strings.Fields(string(text)); len(words) {
	case 0:
		return "", fmt.Errorf("token_file: %s is empty", t.TokenFile)
	case 1:
		return words[0], nil
	}
	return "", fmt.Errorf("token_file: %s must contain only the token", t.TokenFile)
}

// tokenLookup is the data of auth/token/lookup-self, in seconds.
type tokenLookup struct {
	TTL            *int64 `json:"ttl"` // 0: it never ends
	CreationTTL    int64  `json:"creation_ttl"`
	ExplicitMaxTTL int64  `json:"explicit_max_ttl"`
	Period         int64  `json:"period"`
	Role           string `json:"role"` // may have a period, which the lookup does not show
}

// KeepToken renews the token unless that is disabled, and returns how long it lasts now: 0 if forever, or if that is unknown. The error
// says why it will stop working, and follows the words "the token".
func (t Transit) KeepToken(ctx context.Context, dialer dial.Dialer) (left time.Duration, err error) {
	if t.Token == "" && t.TokenFile == "" { // a proxy adds its own
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	server := transitCipher{t, dialer}
	var renewal transitResponse
	if !t.DisableRenewal {
		renewal, err = server.call(ctx, http.MethodPost, "auth/token/renew-self", transitData{})
	}
	lookup, _ := server.call(ctx, http.MethodGet, "auth/token/lookup-self", transitData{}) // its policies need not allow this
	token, known := lookup.Data.tokenLookup, lookup.Data.TTL != nil
	left = time.Duration(renewal.Auth.LeaseDuration) * time.Second
	if left == 0 && known {
		left = time.Duration(*token.TTL) * time.Second
	}
	limited := (known && (token.ExplicitMaxTTL > 0 || (token.Period == 0 && token.Role == ""))) ||
		slices.ContainsFunc(renewal.Warnings, func(w string) bool { return strings.Contains(w, "TTL value is capped") })
	replaced := t.DisableRenewal && t.TokenFile != "" // by another program, such as an agent
	switch {
	case known && left == 0 && token.CreationTTL == 0: // it never ends, and therefore cannot be renewed
		return 0, nil
	case err != nil:
		return left, fmt.Errorf("cannot be renewed: %w", explain(ctx, err))
	case limited && !replaced:
		return left, fmt.Errorf("has %v left, and ends at its maximum TTL despite renewals: use a periodic token without one", left)
	case t.DisableRenewal && left < time.Duration(token.CreationTTL)*time.Second/10:
		return left, fmt.Errorf("ends in %v, and disable_renewal is set: renew or replace it", left)
	}
	return left, nil
}
