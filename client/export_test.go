package client

import "time"

// Suspend makes all holders of locks see that the machine was suspended for d.
func Suspend(d time.Duration) { addedSuspension.Add(int64(d)) }
