package kv

import (
	"cmp"

	"github.com/leasehold/leasehold/backend"
)

// Check returns the error with which the engine would refuse a value because of its path, size or content. The error does not contain the
// value. path is relative to the mount, and in version 2 to data/. An empty value passes, although version 1 refuses it.
func Check(path string, value map[string]any) error {
	if err := checkPath(&backend.Request{Operation: backend.Write, Path: path}); err != nil {
		return err
	}
	_, err := encodeValue(value)
	return err
}

// CheckMetadata returns the error with which version 2 would refuse a secret's path or its custom metadata.
func CheckMetadata(path string, custom map[string]string) error {
	return cmp.Or(checkPath(&backend.Request{Operation: backend.Write, Path: path}), checkCustom(custom))
}
