package facts

import (
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

// registrationGap is how many epochs before Izar the registration of post-quantum keys is assumed
// to close. EIP-8588 has no time yet, and the chain's configuration has no key for it.
const registrationGap = 1000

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
		forks.ClosesAt = forks.IzarAt.Add(-registrationGap * epoch)
	}
	return forks
}
