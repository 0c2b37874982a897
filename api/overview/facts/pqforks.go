package facts

import (
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/pq"
)

// PQForks returns the dates of Heze and Izar.
func (f *Facts) PQForks() wire.PQForks { return pqForksOf(f.Outlook, f.Epoch) }

// PQForks returns the dates of Heze and Izar from the newest report.
func (r *Reports) PQForks(epoch time.Duration) wire.PQForks {
	chain := r.Chain()
	if chain == nil {
		return wire.PQForks{}
	}
	return pqForksOf(chain.Outlook, epoch)
}

func pqForksOf(o watcher.Outlook, epoch time.Duration) wire.PQForks {
	forks := wire.PQForks{
		HezeAt: latestDate(o, Heze, watcher.Fork{}).At,
		IzarAt: latestDate(o, Izar, watcher.Fork{}).At,
	}
	if !forks.IzarAt.IsZero() {
		forks.ClosesAt = forks.IzarAt.Add(-pq.RegistrationGap * epoch)
	}
	return forks
}
