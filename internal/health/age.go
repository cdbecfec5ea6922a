package health

import "time"

// MaxStateAge is the age of its state up to which a node serves stale reads and event streams, and is ready. It is also how long a
// revoked token can still be used for these (S32). An election takes much less time.
const MaxStateAge = 10 * time.Second
