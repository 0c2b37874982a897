package pqplan

import "github.com/keysteward/keysteward/node/ethereum/pqfile"

const (
	gweiPerETH = 1_000_000_000
	// maxTargetGwei is the most that a validator holds after Izar.
	maxTargetGwei = pqfile.MaxSweepThreshold * gweiPerETH

	// hysteresisGwei is how far a balance rises before the effective balance follows.
	hysteresisGwei = 1_250_000_000
	// unsweptShare is the reward of a sweep's six days at 2.6% a year, as the deposit CLI assumes.
	// growthShare is that of ten weeks, for the time from the plan to Izar.
	unsweptShare, growthShare, wholeShare = 43, 500, 100_000
)

// Stake is an effective balance, or the amount of a top-up.
type Stake struct {
	Gwei uint64
	// Compounding is set for 0x02 credentials.
	Compounding bool
}

// defaultThresholdGwei is where the payout of rewards begins, unless a request says otherwise.
func (s Stake) defaultThresholdGwei() uint64 {
	if s.Compounding {
		return pqfile.MaxEffectiveBalance * gweiPerETH
	}
	return pqfile.MinSweepThreshold * gweiPerETH
}

// mostGwei estimates the highest balance at Izar, which moves whole balances. The state has only
// effective balances. The estimate is never below the deposit CLI's, which would warn otherwise.
func (s Stake) mostGwei() uint64 {
	switch {
	case s.Gwei >= s.defaultThresholdGwei():
		return s.Gwei + s.Gwei/wholeShare*unsweptShare
	case s.Compounding:
		return s.Gwei + hysteresisGwei + s.Gwei/wholeShare*growthShare
	}
	return s.Gwei + hysteresisGwei
}

// sum adds up the stakes of validators, with what is on its way to them.
type sum struct {
	// gwei is without rewards, and mostGwei with them.
	gwei, mostGwei uint64
	compounding    bool
}

func sumOf(validators ...*Validator) (s sum) {
	s.add(validators...)
	return s
}

func (s *sum) add(validators ...*Validator) {
	for _, v := range validators {
		s.addStake(v.Stake)
		for _, incoming := range v.Incoming {
			s.addStake(incoming)
		}
	}
}

func (s *sum) addStake(stake Stake) {
	s.gwei += stake.Gwei
	s.mostGwei += stake.mostGwei()
	s.compounding = s.compounding || stake.Compounding
}

// thresholdFor returns the lowest sweep threshold that covers an amount, or the highest there is.
func thresholdFor(gwei uint64) uint32 {
	return uint32(min(max((gwei+gweiPerETH-1)/gweiPerETH, pqfile.MinSweepThreshold), pqfile.MaxSweepThreshold))
}
