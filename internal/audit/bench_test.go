package audit_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/audit"
)

// BenchmarkCall records the request and the response of an issued lease in a file, from as many goroutines as there are
// processors.
func BenchmarkCall(b *testing.B) {
	l := audit.New(audit.Config{Node: "n1", Now: time.Now})
	defer l.Close()
	l.Configure(1, []audit.Device{{ID: "u1", Path: "file/", Type: "file", Key: []byte("key"),
		Options: map[string]string{"file_path": filepath.Join(b.TempDir(), "audit.log")}}})
	auth := &audit.Auth{Token: "hvs.xxxxxxxxxxxxxxxxxxxxxxxx", Accessor: "xxxxxxxxxxxxxxxxxxxxxxxx", DisplayName: "token",
		Policies: []string{"default", "app"}, Type: "service", TTL: time.Hour, Issued: time.Now(), Allowed: true}

	b.ReportAllocs()
	b.SetParallelism(32)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			c := &audit.Request{ID: "01234567-0123-0123-0123-0123456789ab", Operation: "update", Path: "bench/a/b",
				Mount: audit.Mount{Path: "bench/", Type: "lease"}, Token: auth.Token, Accessor: auth.Accessor, Auth: auth,
				Remote: "127.0.0.1:4711", UserAgent: "bench", Data: []byte(`{"ttl":"1h","data":{"k":"v"}}`)}
			if err := l.Request(c, ""); err != nil {
				b.Fatal(err)
			}
			err := l.Response(c, &audit.Response{Status: 200, LeaseID: "bench/a/b/0123456789abcdef01234567", Data: []byte(`{"k":"v"}`)})
			if err != nil {
				b.Fatal(err)
			}
		}
	})
}
