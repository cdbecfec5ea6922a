// Package bucket stores backups in S3 or a compatible server, and finds them there.
package bucket

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/logging"
	"github.com/aws/smithy-go/middleware"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/internal/awsconfig"
	"github.com/leasehold/leasehold/internal/dial"
)

const (
	callTimeout = 30 * time.Second // the limit for a call that does not transfer a whole backup
	maxObject   = 5 << 30          // the most bytes that one PUT can store

	// Scheme begins the address of a bucket or an object.
	Scheme = "s3://"
)

// Config has the settings of a bucket.
type Config struct {
	Bucket, Prefix string // the name of the bucket, and the folder in it
	awsconfig.Access
	PathStyle bool // the bucket is named in the path of a request, not in the host name

	// With either of these, the server encrypts the objects once more: with its own key, or with one of KMS.
	ServerSideEncryption, EnableKMS bool
	KMSKey                          string // the key for EnableKMS; "" for the account's default
}

// Folder returns the prefix as the beginning of keys: empty, or with a slash at the end and none at the start.
func (c Config) Folder() string { return strings.TrimPrefix(strings.Trim(c.Prefix, "/")+"/", "/") }

// Bucket is a connection to a bucket. It is safe for concurrent use.
type Bucket struct {
	Config
	client *s3.Client

	// Close closes the idle connections.
	Close func()
}

// Open returns a bucket. It does not connect.
func Open(ctx context.Context, c Config, dialer dial.Dialer) (*Bucket, error) {
	conf, closeIdle, err := c.Load(ctx, dialer)
	if err != nil {
		return nil, err
	}

	client := s3.NewFromConfig(conf, func(o *s3.Options) {
		// An endpoint from the environment comes without a setting for the style. It gets the path style, because few servers have a host
		// name for each bucket.
		o.UsePathStyle = c.PathStyle || (c.Endpoint == "" && o.BaseEndpoint != nil)

		o.BaseEndpoint, o.Logger = c.BaseEndpoint(o.BaseEndpoint), logging.Nop{}

		// Several servers reject the SDK's newer checksums.
		o.RequestChecksumCalculation = awssdk.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = awssdk.ResponseChecksumValidationWhenRequired

		o.APIOptions = append(o.APIOptions, leaveEncodingUnsigned)
	})
	return &Bucket{c, client, closeIdle}, nil
}

// leaveEncodingUnsigned has Accept-Encoding set after the request is signed. Google's storage and some proxies rewrite that header before
// the signature is checked.
func leaveEncodingUnsigned(stack *middleware.Stack) error {
	setEncoding, err := stack.Finalize.Remove("DisableAcceptEncodingGzip")
	if err != nil {
		return err
	}
	return stack.Finalize.Add(setEncoding, middleware.After)
}

// Address returns the s3:// address of a key.
func (b *Bucket) Address(key string) string { return Scheme + b.Bucket + "/" + key }

// failed returns the error of a call, with what was being done and the object's address.
func (b *Bucket) failed(doing, key string, err error) error {
	return fmt.Errorf("%s %s: %w", doing, b.Address(key), awsconfig.Cause(err))
}

// IsDenied reports whether the account lacks the right for a call.
func IsDenied(err error) bool { return hasCode(err, "AccessDenied", "Forbidden") }

// IsMissing reports whether an object does not exist.
func IsMissing(err error) bool { return hasCode(err, "NoSuchKey", "NotFound") }

// IsArchived reports whether an object is in a storage class from which it cannot be read.
func IsArchived(err error) bool { return hasCode(err, "InvalidObjectState") }

// IsUnreadable reports whether a read was refused for a reason that may concern only this object, such as its key in KMS.
func IsUnreadable(err error) bool {
	return IsDenied(err) || IsMissing(err) || hasCode(err, "KMS.DisabledException", "KMS.NotFoundException", "KMS.KMSInvalidStateException")
}

// hasCode reports whether err is an error response of the server with one of these codes.
func hasCode(err error, codes ...string) bool {
	refusal, ok := errors.AsType[*awsconfig.Error](err)
	return ok && slices.Contains(codes, refusal.Code)
}

// Put stores an object. It sends Content-MD5, because a bucket with Object Lock demands a checksum and this one is widely supported.
func (b *Bucket) Put(ctx context.Context, key string, body io.ReadSeeker) error {
	// The body is read twice: first for its checksum and its size, and then for the upload.
	sum := md5.New()
	size, err := io.Copy(sum, body)
	if err != nil {
		return err
	}
	if size > maxObject {
		return fmt.Errorf("the backup has %d MiB, and at most %d MiB can be uploaded", size>>20, maxObject>>20)
	}
	if _, err := body.Seek(0, io.SeekStart); err != nil {
		return err
	}

	in := &s3.PutObjectInput{Bucket: &b.Bucket, Key: &key, Body: body, ContentLength: &size,
		ContentMD5: new(base64.StdEncoding.EncodeToString(sum.Sum(nil)))}
	switch {
	case b.EnableKMS && b.KMSKey != "":
		in.ServerSideEncryption, in.SSEKMSKeyId = types.ServerSideEncryptionAwsKms, &b.KMSKey
	case b.EnableKMS:
		in.ServerSideEncryption = types.ServerSideEncryptionAwsKms
	case b.ServerSideEncryption:
		in.ServerSideEncryption = types.ServerSideEncryptionAes256
	}

	if _, err := b.client.PutObject(ctx, in); err != nil {
		return b.failed("upload", key, err)
	}
	return nil
}

// Get opens an object, and returns its size. Connecting and the wait for the response have timeouts, but only ctx limits how long reading
// the body may take.
func (b *Bucket) Get(ctx context.Context, key string) (body io.ReadCloser, size int64, err error) {
	out, err := b.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &b.Bucket, Key: &key})
	if err != nil {
		return nil, 0, b.failed("read", key, err)
	}
	return out.Body, awssdk.ToInt64(out.ContentLength), nil
}

// Header reads the header of a backup from the beginning of an object. The error is a *backup.DamagedError if the object does not begin
// with one. The result has no complete body, and is not for Open.
func (b *Bucket) Header(ctx context.Context, e Entry) (*backup.Object, error) {
	// An empty object has no range that could be requested.
	if e.Size == 0 {
		return backup.Read(strings.NewReader(""))
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	out, err := b.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &b.Bucket, Key: &e.Key,
		Range: new(fmt.Sprintf("bytes=0-%d", min(e.Size, backup.MaxHeader)-1))})
	if err != nil {
		return nil, b.failed("read", e.Key, err)
	}
	defer out.Body.Close()

	// The whole response is read, so that the connection can be used again.
	start, err := io.ReadAll(io.LimitReader(out.Body, backup.MaxHeader))
	if err != nil {
		return nil, b.failed("read", e.Key, err)
	}

	return backup.Read(bytes.NewReader(start))
}

// Delete removes an object.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if _, err := b.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.Bucket, Key: &key}); err != nil {
		return b.failed("delete", key, err)
	}
	return nil
}

// List returns the objects below a folder that are named like backups, oldest first.
func (b *Bucket) List(ctx context.Context, folder string) (all []Entry, err error) {
	// Without StopOnDuplicateToken, a server that keeps returning the same continuation token would be asked forever.
	pages := s3.NewListObjectsV2Paginator(b.client, &s3.ListObjectsV2Input{Bucket: &b.Bucket, Prefix: &folder},
		func(o *s3.ListObjectsV2PaginatorOptions) { o.StopOnDuplicateToken = true })

	for pages.HasMorePages() {
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		page, err := pages.NextPage(limited)
		cancel()
		if err != nil {
			return nil, b.failed("list", folder, err)
		}

		for _, object := range page.Contents {
			if e, ok := parseKey(awssdk.ToString(object.Key)); ok {
				e.Size = awssdk.ToInt64(object.Size)
				all = append(all, e)
			}
		}
	}

	sortEntries(all)
	return all, nil
}
