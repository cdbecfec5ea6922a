// Package stored reads and writes what engines store as JSON: values of their mounts, and the data that leases keep for their backend.
package stored

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
)

// decode keeps numbers in free data as they were written.
func decode(data []byte, v any) error {
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.UseNumber()
	return dec.Decode(v)
}

func format(v any, what string) ([]byte, error) {
	data, err := field.FormatJSON(v)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", what, err)
	}
	return data, nil
}

// FormatLease returns the data that a lease keeps for its backend.
func FormatLease(v any) ([]byte, error) { return format(v, "the lease's stored data") }

// ParseLease reads the data of FormatLease. Its errors are permanent.
func ParseLease[T any](data []byte) (*T, error) {
	v := new(T)
	if err := decode(data, v); err != nil {
		return nil, backend.Permanent(fmt.Errorf("read the lease's stored data: %w", err))
	}
	return v, nil
}
