// Package buckettest is an S3 server for tests: gofakes3, with one bucket.
package buckettest

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/leasehold/leasehold/backup/bucket"
	"github.com/leasehold/leasehold/internal/awsconfig"
)

// The bucket, and the account that may use it.
const (
	Name      = "backups"
	AccessKey = "AKIDBACKUP"
	SecretKey = "s3-secret"
)

// Server is the handler of the server. Keys, Get and Put reach the objects directly, without a request.
type Server struct {
	DeniesDelete atomic.Bool // the account may not delete
	Corrupts     atomic.Bool // an upload is acknowledged, and stored with one wrong byte

	store   *s3mem.Backend
	handler http.Handler
}

// New returns a server whose bucket is empty.
func New() *Server {
	s := &Server{store: s3mem.New()}
	must(s.store.CreateBucket(Name))
	s.handler = gofakes3.New(s.store).Server()
	return s
}

// must panics on an error, which a store in memory is not expected to return.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Config returns the settings for the bucket at an endpoint.
func (s *Server) Config(endpoint string) bucket.Config {
	return bucket.Config{Bucket: Name, Prefix: "site", PathStyle: true,
		Access: awsconfig.Access{Region: "eu-west-1", Endpoint: endpoint, AccessKey: AccessKey, SecretKey: SecretKey}}
}

// ServeHTTP implements http.Handler. It checks the access key, but not the signature.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	refuse := func(status int, code string) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused</Message></Error>", code)
	}

	switch {
	case !strings.Contains(r.Header.Get("Authorization"), "Credential="+AccessKey+"/"):
		refuse(http.StatusForbidden, "InvalidAccessKeyId")

	// Google's server rewrites this header before it checks the signature.
	case strings.Contains(r.Header.Get("Authorization"), "accept-encoding"):
		refuse(http.StatusForbidden, "SignatureDoesNotMatch")

	// Several real servers reject the SDK's newer checksums.
	case r.Header.Get("X-Amz-Sdk-Checksum-Algorithm") != "", r.Header.Get("X-Amz-Checksum-Crc32") != "":
		refuse(http.StatusBadRequest, "InvalidArgument")

	// A bucket with Object Lock demands this header.
	case r.Method == http.MethodPut && r.Header.Get("Content-Md5") == "":
		refuse(http.StatusBadRequest, "InvalidRequest")

	case r.Method == http.MethodDelete && s.DeniesDelete.Load():
		refuse(http.StatusForbidden, "AccessDenied")

	case r.Method == http.MethodPut && s.Corrupts.Load():
		if data, err := io.ReadAll(r.Body); err == nil && len(data) > 0 {
			data[len(data)-1]++
			s.Put(strings.TrimPrefix(r.URL.Path, "/"+Name+"/"), data)
		}

	default:
		s.handler.ServeHTTP(w, r)
	}
}

// Keys returns the keys of all objects, sorted.
func (s *Server) Keys() (keys []string) {
	list, err := s.store.ListBucket(Name, nil, gofakes3.ListBucketPage{})
	must(err)
	for _, object := range list.Contents {
		keys = append(keys, object.Key)
	}
	return keys
}

// Get returns the content of an object, nil if there is none.
func (s *Server) Get(key string) []byte {
	object, err := s.store.GetObject(Name, key, nil)
	if err != nil {
		return nil
	}
	defer object.Contents.Close()

	data, err := io.ReadAll(object.Contents)
	must(err)
	return data
}

// Put stores an object.
func (s *Server) Put(key string, data []byte) {
	_, err := s.store.PutObject(Name, key, map[string]string{}, bytes.NewReader(data), int64(len(data)), nil)
	must(err)
}
