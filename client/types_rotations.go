package client

import "time"

// RotationList is a page of the accounts whose passwords Leasehold replaces.
type RotationList struct {
	Accounts []RotatedAccount `json:"accounts"`
	Total    int              `json:"total"`          // accounts in the namespace, whatever the filters
	Failing  int              `json:"failing"`        // those of them that are overdue or have an error
	Next     string           `json:"next,omitempty"` // the parameter after for the next page; "" on the last
	Scope
}

// RotatedAccount is a static role, or the account with which an engine logs in at its target. It contains no password.
type RotatedAccount struct {
	Path       string   `json:"path"`                  // the path of the role or connection, including that of the mount
	Role       string   `json:"role,omitempty"`        // the name of the static role; "" for an engine's own account
	Usernames  []string `json:"usernames,omitempty"`   // its accounts at the target
	RotatePath string   `json:"rotate_path,omitempty"` // a write there rotates now; "" if the account cannot be read

	Namespace string `json:"namespace,omitempty"` // as in FoundLease; only with include_child_namespaces

	RotationPeriod   int64  `json:"rotation_period,omitempty"`   // seconds
	RotationSchedule string `json:"rotation_schedule,omitempty"` // a cron expression
	Paused           bool   `json:"paused,omitempty"`

	LastRotation *time.Time `json:"last_rotation,omitempty"` // when it was last rotated; only a static role has it
	NextRotation *time.Time `json:"next_rotation,omitempty"` // when it is rotated next; in the past while that is due
	Overlap      int64      `json:"overlap,omitempty"`       // how long the old password goes on working, in seconds
	OverlapEnds  *time.Time `json:"overlap_ends,omitempty"`  // when the old password stops working; nil once it has

	Held      string `json:"held,omitempty"` // why nothing is rotated on schedule at its mount, such as a freeze
	Overdue   bool   `json:"overdue,omitempty"`
	LastError string `json:"last_error,omitempty"` // the error of the current leader's last attempt, until one succeeds
	Failures  int    `json:"failures,omitempty"`   // how many attempts in a row have failed
}
