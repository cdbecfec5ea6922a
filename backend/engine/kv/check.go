package kv

import (
	"cmp"

	"github.com/leasehold/leasehold/backend"
)

// Check returns the error that a write of a value would get because of its path, size or content. The error does not contain the
// value. path is relative to the mount, and in version 2 to data/.
func Check(path string, value map[string]any) error {
	if err := checkPath(&backend.Request{Operation: backend.Write, Path: path}); err != nil {
		return err
	}
	_, err := encodeValue(value)
	return err
}

// CheckMetadata is Check for the path and the custom metadata of a secret in version 2.
func CheckMetadata(path string, custom map[string]string) error {
	return cmp.Or(checkPath(&backend.Request{Operation: backend.Write, Path: path}), checkCustom(custom))
}
