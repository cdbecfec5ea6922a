package client

import "encoding/json"

// MaxBatch is the most items that a server takes in one batch.
const MaxBatch = 10_000

// The operations of a BatchItem.
const (
	BatchIssue  = "issue"
	BatchRenew  = "renew"
	BatchLookup = "lookup"
	BatchRevoke = "revoke"
)

// BatchItem is one request of a batch, with the fields that it has as a call of its own.
type BatchItem struct {
	Operation string `json:"operation"`
	LeaseID   string `json:"lease_id,omitempty"`  // renew, lookup and revoke
	Increment *int64 `json:"increment,omitempty"` // seconds; renew only
	Sync      *bool  `json:"sync,omitempty"`      // revoke only
	Path      string `json:"path,omitempty"`      // issue only: what to issue a lease for, such as database/creds/app

	// Parameters are further fields, which are encoded at the same level as the others: what an issue asks for, such as "ttl".
	Parameters map[string]any `json:"-"`
}

// MarshalJSON implements json.Marshaler.
func (i BatchItem) MarshalJSON() ([]byte, error) {
	// The type plain has the same fields without this method, which would otherwise call itself.
	type plain BatchItem
	own, err := json.Marshal(plain(i))
	if err != nil || len(i.Parameters) == 0 {
		return own, err
	}

	more, err := json.Marshal(i.Parameters)
	if err != nil {
		return nil, err
	}

	// The two objects are joined: a comma replaces the closing brace of the first and the opening brace of the second.
	return append(append(own[:len(own)-1], ','), more[1:]...), nil
}

// UnmarshalJSON implements json.Unmarshaler. It sets Operation, LeaseID and Path, and leaves all other fields in Parameters. That includes
// increment and sync, since clients may send them in other forms than a number and a boolean.
func (i *BatchItem) UnmarshalJSON(text []byte) error {
	*i = BatchItem{}
	if err := decodeOne(text, &i.Parameters); err != nil {
		return err
	}

	for name, to := range map[string]*string{"operation": &i.Operation, "lease_id": &i.LeaseID, "path": &i.Path} {
		if value, ok := i.Parameters[name].(string); ok {
			*to = value
			delete(i.Parameters, name)
		}
	}
	return nil
}

// LeaseBatch is the body of a batch.
type LeaseBatch struct {
	Items []BatchItem `json:"items"`
}

// BatchResult is the response to one item. It has the same fields as the response to a separate call.
type BatchResult struct {
	Status int `json:"status"` // the HTTP status that a call of its own would have; 0 if it was sent as one and got no response

	LeaseID        string `json:"lease_id,omitempty"`         // issue and renew
	Renewable      bool   `json:"renewable,omitempty"`        // issue and renew
	LeaseDuration  int64  `json:"lease_duration,omitempty"`   // seconds; issue and renew
	TokenTTL       *int64 `json:"token_ttl,omitempty"`        // seconds, as in Envelope.TokenTTL
	TokenExpiresIn *int64 `json:"token_expires_in,omitempty"` // seconds, as in Envelope.TokenExpiresIn

	Data     json.RawMessage `json:"data,omitempty"` // issue: the credential; lookup: a LeaseLookup
	Job      string          `json:"job,omitempty"`  // revocation job, if there is one
	Warnings []string        `json:"warnings,omitempty"`

	err       error     // the original error, if the item was sent as a call of its own; see Err
	ErrorCode ErrorCode `json:"error_code,omitempty"`    // identifies the specific error; most errors have none
	Subcode   Subcode   `json:"error_subcode,omitempty"` // identifies a special case of ErrorCode
	Errors    []string  `json:"errors,omitempty"`        // why it was refused or failed, with a status of 400 and above
}

// LeaseBatchResults are the responses to a batch, in the order of its items.
type LeaseBatchResults struct {
	Results []BatchResult `json:"results"`
}
