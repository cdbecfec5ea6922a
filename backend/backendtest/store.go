package backendtest

import "github.com/leasehold/leasehold/backend/memstore"

// Store is a backend.Store in memory. It passes RunStore.
type Store = memstore.Store

// NewStore returns an empty Store.
func NewStore() *Store { return memstore.New() }
