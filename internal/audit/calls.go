package audit

import "slices"

// Request records a request that is about to be carried out, or that is refused for reason. After the error ErrNotRecorded the
// request must not be carried out.
func (l *Log) Request(req *Request, reason string) error {
	devices := *l.devices.Load()
	if len(devices) == 0 {
		return nil
	}

	now := l.cfg.Now()
	encode := func(ln line) []byte { return ln.request(req, reason, l.cfg.Node, now) }

	err := l.deliverCall(devices, req, &req.pendingRequest, encode, countRequestFailure)
	if err != nil {
		l.requestFailures.Add(1)
	}
	return err
}

// Response records a response that is about to be sent. After the error ErrNotRecorded it must not be sent.
func (l *Log) Response(req *Request, resp *Response) error {
	devices := *l.devices.Load()
	if len(devices) == 0 {
		return nil
	}

	now := l.cfg.Now()
	encode := func(ln line) []byte { return ln.response(req, resp, l.cfg.Node, now) }

	err := l.deliverCall(devices, req, &req.pendingResponse, encode, countResponseFailure)
	req.freeParts()
	if err != nil {
		l.responseFailures.Add(1)
	}
	return err
}

// AwaitRequest returns the result of a record that Request has only queued, and nil if there is none. See Request.InGroup.
func (l *Log) AwaitRequest(req *Request) error {
	err := l.awaitPending(&req.pendingRequest, countRequestFailure)
	if err != nil {
		l.requestFailures.Add(1)
	}
	return err
}

// AwaitResponse is AwaitRequest for the record of the response.
func (l *Log) AwaitResponse(req *Request) error {
	err := l.awaitPending(&req.pendingResponse, countResponseFailure)
	if err != nil {
		l.responseFailures.Add(1)
	}
	return err
}

func countRequestFailure(d *device)  { d.requestFailures.Add(1) }
func countResponseFailure(d *device) { d.responseFailures.Add(1) }

// deliverCall delivers a record of a request. If that is in a group, it may only queue the record, and leave the deliveries in pending.
func (l *Log) deliverCall(devices []*device, req *Request, pending *[]delivery, encode func(line) []byte, countFailure func(*device),
) error {
	// Groups must not make a queue so long that records time out or find no room, where one at a time they would not.
	isCrowded := func(d *device) bool { return d.isCrowdedFor(req.Owner.Account) }
	if !req.InGroup || slices.ContainsFunc(devices, isCrowded) {
		return l.deliver(devices, req.Owner, encode, countFailure)
	}

	if *pending = l.send(nil, devices, req.Owner, encode, countFailure); len(*pending) == 0 {
		return ErrNotRecorded
	}
	return nil
}

// awaitPending waits for the deliveries that deliverCall has left, if any, and removes them.
func (l *Log) awaitPending(pending *[]delivery, countFailure func(*device)) error {
	queued := *pending
	*pending = nil

	// A device may have begun to hang with an earlier record of the group, and is then not waited for again.
	for i := range queued {
		queued[i].failing = queued[i].device.failure() != nil
	}

	if len(queued) > 0 && !l.awaitDeliveries(queued, countFailure) {
		return ErrNotRecorded
	}
	return nil
}
