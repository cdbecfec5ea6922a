package client

import "testing"

// This test is inside the package, because only renewals convert a result back.
func TestABatchResultKeepsTheTokenTTL(t *testing.T) {
	result := resultOf(&Secret{LeaseID: "db/a", TokenTTL: new(int64(120))}, nil)
	got, err := result.secret()
	if err != nil {
		t.Fatalf("secret of the result: %v", err)
	}
	if got.TokenTTL == nil || *got.TokenTTL != 120 {
		t.Errorf("got %+v, want a TokenTTL of 120", got)
	}
}
