package httpapi

import "runtime"

// pipelineStack is more than half of the stack that a request needs, in bytes. Go doubles a stack until it is large enough.
const pipelineStack = 10 << 10

// growStack gives its goroutine the stack that the pipeline needs. Each request over HTTP/2 has a new goroutine, whose stack the pipeline
// would outgrow two or three times. Go then moves and adjusts all its frames, which is cheap only while there are few.
//
//go:noinline
func growStack() {
	var room [pipelineStack]byte
	runtime.KeepAlive(&room)
}
