//go:build integration

package conformance

import (
	"encoding/json"
	"io"
	"testing"
	"time"
)

// sdk is a Go client of another project, reduced to the calls that clients_test.go makes. Each adapter only calls the client's
// methods of the same name. It returns responses in the JSON form of the client's own types.
type sdk interface {
	Write(path string, data map[string]any) (*secret, error)
	Read(path string) (*secret, error)
	ReadWithData(path string, data map[string][]string) (*secret, error)
	List(path string) (*secret, error)
	Delete(path string) error

	Lookup(id string) (*secret, error)
	Renew(id string, increment int) (*secret, error)
	Revoke(id string) error
	RevokePrefix(prefix string) error
	RevokeForce(prefix string) error
	RevokeWith(id string, prefix, force, sync bool) error

	CreateToken(tokenRequest) (*secret, error)
	CreateOrphan(tokenRequest) (*secret, error)
	CreateWithRole(r tokenRequest, role string) (*secret, error)
	LookupToken(token string) (*secret, error)
	LookupAccessor(accessor string) (*secret, error)
	LookupSelf() (*secret, error)
	RenewToken(token string, increment int) (*secret, error)
	RenewSelf(increment int) (*secret, error)
	RenewAccessor(accessor string, increment int) (*secret, error)
	RevokeTree(token string) error
	RevokeOrphan(token string) error
	RevokeSelf() error
	RevokeAccessor(accessor string) error

	PutPolicy(name, text string) error
	GetPolicy(name string) (string, error)
	ListPolicies() ([]string, error)
	DeletePolicy(name string) error
	CapabilitiesSelf(path string) ([]string, error)
	Capabilities(token, path string) ([]string, error)
	CapabilitiesAccessor(accessor, path string) ([]string, error)

	Mount(path, engine, defaultTTL, maxTTL string) error
	TuneMount(path, defaultTTL, maxTTL string) error
	MountConfig(path string) (map[string]any, error)
	ListMounts() (map[string]any, error)
	Unmount(path string) error

	EnableAuth(path, method, description, defaultTTL string) error
	ListAuth() (map[string]any, error)
	DisableAuth(path string) error

	// Wrap makes the client ask for wrapped responses on one path from now on.
	Wrap(path, ttl string)
	Unwrap(token string) (*secret, error)

	KVGet(mount, path string) (map[string]any, error)
	KVPut(mount, path string, data map[string]any) error
	KVDelete(mount, path string) error

	Health() (map[string]any, error)
	Leader() (map[string]any, error)
	SealStatus() (map[string]any, error)
	InitStatus() (bool, error)
	Snapshot(io.Writer) error
	RestoreSnapshot(archive io.Reader, force bool) error

	// Watch starts a LifetimeWatcher with the response to an issue or to the creation of a token. It returns the renewals when the
	// watcher is done.
	Watch(read func(sdk) (*secret, error)) (*watched, error)

	SetToken(string)
	ClearToken()
	SetNamespace(string)
	WithNamespace(string) sdk // returns another client, for that namespace
	AddHeader(name, value string)
	Status(error) int // status of the server's response, or 0 if the error is not a response
}

// secret is a response as both clients decode it.
type secret struct {
	LeaseID       string         `json:"lease_id"`
	LeaseDuration int            `json:"lease_duration"`
	Renewable     bool           `json:"renewable"`
	Data          map[string]any `json:"data"`
	Warnings      []string       `json:"warnings"`
	Auth          *struct {
		ClientToken   string            `json:"client_token"`
		Accessor      string            `json:"accessor"`
		Policies      []string          `json:"policies"`
		TokenPolicies []string          `json:"token_policies"`
		Metadata      map[string]string `json:"metadata"`
		Orphan        bool              `json:"orphan"`
		LeaseDuration int               `json:"lease_duration"`
		Renewable     bool              `json:"renewable"`
	} `json:"auth"`
	WrapInfo *struct {
		Token           string    `json:"token"`
		Accessor        string    `json:"accessor"`
		TTL             int       `json:"ttl"`
		CreationTime    time.Time `json:"creation_time"`
		CreationPath    string    `json:"creation_path"`
		WrappedAccessor string    `json:"wrapped_accessor"`
	} `json:"wrap_info"`

	original any // the client's own type, for Watch
}

// tokenRequest holds the parameters for creating a token that the tests use.
type tokenRequest struct {
	ID, TTL, ExplicitMaxTTL, Period, DisplayName string
	Policies                                     []string
	Metadata                                     map[string]string
	NoParent, NoDefaultPolicy                    bool
	NumUses                                      int
}

// watched is the result of a LifetimeWatcher.
type watched struct {
	renewals int
	last     *secret
	took     time.Duration
	err      error
}

// convert converts a client's type through JSON.
func convert[T any](from any) (T, error) {
	var to T
	text, err := json.Marshal(from)
	if err == nil {
		err = json.Unmarshal(text, &to)
	}
	return to, err
}

// asSecret converts the clients' secrets. nil stays nil, which means "not found".
func asSecret[S any](from *S, err error) (*secret, error) {
	if err != nil || from == nil {
		return nil, err
	}
	s, err := convert[*secret](from)
	if s != nil {
		s.original = from
	}
	return s, err
}

// asMap converts any structure of the clients.
func asMap(from any, err error) (map[string]any, error) {
	if err != nil {
		return nil, err
	}
	return convert[map[string]any](from)
}

// clients are the clients under test. Each entry creates a client of one node with the root token.
var clients = []struct {
	name string
	open func(t testing.TB, node int) sdk
}{
	{"vault", openVault},
	{"openbao", openBao},
}

// withEach runs a test with each client. at returns a client of one node, or of the next in turn for 0.
func withEach(t *testing.T, test func(t *testing.T, at func(node int) sdk)) {
	t.Helper()
	for _, b := range clients {
		t.Run(b.name, func(t *testing.T) {
			test(t, func(node int) sdk {
				if node == 0 {
					node = nextNode() + 1
				}
				return b.open(t, node)
			})
		})
	}
}
