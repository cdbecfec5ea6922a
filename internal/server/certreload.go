package server

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/health"
)

const (
	certInterval = 5 * time.Second    // between checks of the certificate files
	certNotice   = 7 * 24 * time.Hour // before a certificate expires, a warning is logged once a day
)

// watchedCert is a store whose files are checked regularly.
type watchedCert struct {
	*cert.Store
	certificateFiles
	logged   bool // the error of the current files was logged
	warned   time.Time
	problems *health.Problems
}

// offeredCert is what the files of a store hold.
type offeredCert struct {
	*cert.Material
	changed bool  // since the last check
	err     error // why it must not be used
}

// watch reads the files again every few seconds, and at once on request, until ctx ends. A request is a channel,
// which is closed when the files have been read.
func (all certificates) watch(ctx context.Context, log *slog.Logger, asked <-chan chan<- struct{}) {
	tick := time.NewTicker(certInterval)
	defer tick.Stop()
	for {
		var done chan<- struct{}
		select {
		case <-ctx.Done():
			return
		case done = <-asked:
		case <-tick.C:
		}
		for i, offer := range all.readOffers() {
			all.watched[i].consider(offer, log, done != nil)
		}
		if done != nil {
			close(done)
		}
	}
}

// readOffers reads the files of all ports. Ports that share a certificate file accept it together or not at all.
func (all certificates) readOffers() []offeredCert {
	offers := make([]offeredCert, len(all.watched))
	for i, w := range all.watched {
		o := &offers[i]
		if o.Material, o.changed, o.err = w.Read(); o.err == nil && w.succeeds != nil {
			if err := w.succeeds(w.Certificate().Leaf, o.Certificate.Leaf); err != nil {
				o.err = fmt.Errorf("%s: %w", w.Cert, err)
			}
		}
	}
	for i, w := range all.watched {
		for j, other := range all.watched {
			o := &offers[i]
			if o.err == nil && offers[j].err != nil && !o.Certificate.Leaf.Equal(w.Certificate().Leaf) && sameFile(w.Cert, other.Cert) {
				o.err = fmt.Errorf("%s names the same file, and refuses it: %w", other.setting, offers[j].err)
			}
		}
	}
	return offers
}

func sameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// consider uses an offer if it is valid, and logs what is in use then. An invalid one is logged only when a second check finds it
// unchanged, because a certificate and its key are replaced one after the other.
func (w *watchedCert) consider(offer offeredCert, log *slog.Logger, asked bool) {
	before, refused := w.Certificate().Leaf, w.logged
	replaced := offer.err == nil && w.Use(offer.Material)
	if offer.changed || offer.err == nil {
		w.logged = false
	}
	leaf := w.Certificate().Leaf
	log = log.With("setting", w.setting, "serial", fmt.Sprintf("%X", leaf.SerialNumber.Bytes()), "ends", leaf.NotAfter)
	switch {
	case offer.err != nil && (asked || !offer.changed && !w.logged):
		w.logged = true
		log.Error("a certificate was not replaced: the previous one stays in use", "err", offer.err)
	case offer.err != nil:
	case !leaf.Equal(before):
		log.Info("a certificate was replaced")
	case replaced:
		log.Info("the CA file or the chain was read again: the certificate is unchanged")
	case asked || refused:
		log.Info("the certificate in use is the one in its file")
	}
	if offer.err == nil || w.logged {
		w.problems.Report(health.ReloadFailed, w.setting, offer.err)
	}
	if now := time.Now(); leaf.NotAfter.Sub(now) < certNotice && now.Sub(w.warned) > 24*time.Hour {
		w.warned = now
		log.Warn("a certificate expires soon: replace its files")
	}
}
