package audit

import (
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/leasehold/leasehold/internal/burst"
)

// run writes queued records until the device is closed.
func (d *device) run() {
	defer close(d.ended)
	defer d.headFile.close()
	ticker := time.NewTicker(headPause)
	defer ticker.Stop()

	var records []*record
	var rate burst.Meter
	for {
		select {
		case <-d.wake:
			// Go runs the writer right after the first caller. If the last writes were a burst, it yields, so that the callers that are
			// ready queue their records for the same write.
			if rate.Add(0) {
				runtime.Gosched()
			}
		case <-ticker.C:
			d.saveHead()
		case result := <-d.reopenRequests:
			result <- d.reopen()
		}

		// The flags are read together with the queue, so that no record is left in it when the writer ends.
		d.mu.Lock()
		records = d.queue.take(records[:0])
		more := !d.queue.isEmpty()
		closed := d.closed
		disabled := d.disabled
		d.mu.Unlock()

		for _, r := range records {
			r.room.Release()
		}

		// The records were taken first, so that one that was queued after a deletion never goes to the deleted file.
		d.reopenIfDeleted()
		d.write(records)
		rate.Add(len(records))
		clear(records)

		switch {
		case more:
			d.wakeUp()
		case closed:
			d.finish(disabled)
			return
		}
	}
}

// finish saves the head of the chain, or removes it if the device was disabled, and closes the sink.
func (d *device) finish(disabled bool) {
	if disabled {
		d.headFile.remove()
	} else {
		d.saveHead()
	}

	if err := d.sink.close(); err != nil {
		d.log.Warn("an audit device could not be closed", "err", err)
	}
}

// write writes records in as few batches as possible, and gives each its result.
func (d *device) write(records []*record) {
	for len(records) > 0 {
		count, err := d.writeBatch(records)
		for _, r := range records[:count] {
			if err == nil {
				d.taken.Add(1)
			}
			r.done <- err
		}
		d.stalled.Store(false)
		records = records[count:]

		// A buffer that a very long record has enlarged is not kept.
		if cap(d.batch) > 4*maxBatch {
			d.batch = nil
		}
	}
}

// writeBatch writes one batch from the front of records. err is the result for the first count records, which are all of them if the
// sink cannot be opened.
func (d *device) writeBatch(records []*record) (count int, err error) {
	if err := d.prepare(); err != nil {
		return len(records), err
	}

	count, newHead := d.fillBatch(records)
	err = d.sink.write(d.batch)

	// The numbers of a failed batch are used again only if none of its lines can have arrived.
	mayBeWritten := err == nil || !d.sink.wroteNothing()
	if mayBeWritten {
		d.chain = newHead
	}

	// Only a file has its last line after a crash. With any other sink, the head is stored after every batch.
	if !d.writesToFile() {
		d.overwriteHead()
	}

	d.noteResult(err)
	return count, err
}

// fillBatch puts records into d.batch as lines of the chain: the first in any case, and the following ones up to maxBatch. It returns
// their number and the head after them, and leaves d.chain as it is.
func (d *device) fillBatch(records []*record) (count int, newHead head) {
	newHead = d.chain
	d.batch = d.batch[:0]
	for _, r := range records {
		fits := len(d.batch)+len(r.text) <= maxBatch
		if count > 0 && !fits {
			break
		}

		lineStart := len(d.batch)
		d.batch = append(d.batch, r.text...)
		d.batch = newHead.link(d.batch, lineStart)
		count++
	}
	return count, newHead
}

func (d *device) writesToFile() bool {
	_, isFile := d.sink.(*fileSink)
	return isFile
}

// prepare opens the sink if necessary. Shortly after a failure it returns the same error without another attempt, so that
// waiting callers get a result.
func (d *device) prepare() error {
	if d.ready {
		return nil
	}
	failedRecently := d.fault != nil && d.now().Sub(d.failedAt) < errorPause
	if failedRecently {
		return d.fault
	}

	last, err := d.sink.open()
	if err != nil {
		d.noteResult(err)
		return err
	}
	d.resume(last)
	d.ready = true
	return nil
}

// resume finds the head of the chain: in memory, in the sink, or in the head file. last is the node's last line in the sink, if any.
func (d *device) resume(last []byte) {
	if d.chain.Seq != 0 {
		return
	}

	stored, err := d.headFile.load()
	if err != nil {
		d.log.Error("the head of an audit chain cannot be read: the end of its log is trusted as it is", "err", err)
	}
	found := d.checkEnd(last, stored)

	// A log that is behind the head file is continued from the stored head, so that the missing lines show as a gap.
	if found.Seq > stored.Seq {
		d.chain = found
	} else {
		d.chain = stored
	}
	d.saved = stored
}

// checkEnd compares the last line of the log with the stored head, and reports a log that was altered. It returns the head that the line
// gives, the zero value if there is no line or it is not a record.
func (d *device) checkEnd(last []byte, stored head) head {
	hasLine := len(last) > 0
	found, err := headOf(last)
	switch {
	case hasLine && err != nil:
		d.log.Error("the last line of an audit log is not a record of this node: it was altered, or the file belongs to another node",
			"err", err)
		d.altered.set(errors.New("the last line is not a record of this node"))
	case hasLine && found.Seq < stored.Seq:
		d.log.Error("the end of an audit log is missing", "last_record", found.Seq, "written", stored.Seq)
		d.altered.set(fmt.Errorf("records %d to %d are missing", found.Seq+1, stored.Seq))
	case found.Seq == stored.Seq && found.Hash != stored.Hash:
		d.log.Error("the last record of an audit log was altered", "record", found.Seq)
		d.altered.set(fmt.Errorf("record %d was altered", found.Seq))
	}
	return found
}

// noteResult keeps the result of using the sink, and logs when the sink begins to fail and when it works again.
func (d *device) noteResult(err error) {
	wasFailing := d.fault != nil
	if err != nil {
		if !wasFailing {
			d.log.Error("an audit device is not accepting records", "err", err)
		}
		d.ready = false
		d.failedAt = d.now()
	} else if wasFailing {
		d.log.Warn("an audit device is accepting records again")
	}

	d.fault = err
	d.failing.set(err)
}

// reopen reopens the sink, or opens it if it is not open.
func (d *device) reopen() error {
	// The pause after a failure is skipped, since the operator may just have removed its cause.
	if !d.ready {
		d.failedAt = time.Time{}
		return d.prepare()
	}

	// The reopened file may be empty, so the head is saved outside it, even if it has not changed.
	d.saved = head{}
	d.saveHead()

	err := d.sink.reopen()
	d.noteResult(err)
	return err
}

// reopenIfDeleted replaces a file that was deleted, since nobody could read what is written to it. The chain goes on in the new file, so
// that the lost records show as a gap.
func (d *device) reopenIfDeleted() {
	// The sink is looked at only once it is open.
	if !d.ready {
		return
	}
	file, isFile := d.sink.(*fileSink)
	if !isFile || !file.wasDeleted() {
		return
	}

	d.log.Warn("an audit log was deleted, and its records are lost: opening a new file", "file", file.path, "last_record", d.chain.Seq)

	// reopen logs a failure, and the next record tries again.
	_ = d.reopen()
}

// saveHead saves the head if it has changed.
func (d *device) saveHead() {
	if d.chain == d.saved || d.chain.Seq == 0 {
		return
	}
	if err := d.headFile.save(d.chain); err != nil {
		d.log.Warn("the head of an audit chain was not saved", "err", err)
		return
	}
	d.saved = d.chain
}

// overwriteHead is saveHead for use after every batch. It does not log a failure: saveHead tries again, and logs its own.
func (d *device) overwriteHead() {
	if d.chain == d.saved {
		return
	}
	if err := d.headFile.overwrite(d.chain); err != nil {
		return
	}
	d.saved = d.chain
}
