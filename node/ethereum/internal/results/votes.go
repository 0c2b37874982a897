package results

// Vote says how an included attestation compares with the canonical chain.
type Vote uint8

// A vote with a wrong target earns nothing for its head either.
const (
	Right Vote = iota
	WrongHead
	WrongTarget
)

// A pod's votes are a fault once most of them were wrong in each of wrongEpochs epochs in a row,
// and at least wrongVotes votes were wrong in total. The second limit protects a pod with one key
// from bad luck.
const (
	wrongEpochs = 3
	wrongVotes  = 6
)

// VoteCounts counts attestations. All includes the wrong ones.
type VoteCounts struct {
	All         int64 `json:"all,omitempty"`
	WrongHead   int64 `json:"wrongHead,omitempty"`
	WrongTarget int64 `json:"wrongTarget,omitempty"`
}

// Add counts one vote.
func (c *VoteCounts) Add(v Vote) {
	c.All++
	switch v {
	case Right:
	case WrongHead:
		c.WrongHead++
	case WrongTarget:
		c.WrongTarget++
	}
}

// Wrong counts the votes with a wrong head or target.
func (c *VoteCounts) Wrong() int64 { return c.WrongHead + c.WrongTarget }

func (c *VoteCounts) merge(other VoteCounts) {
	c.All += other.All
	c.WrongHead += other.WrongHead
	c.WrongTarget += other.WrongTarget
}

// VoteStreak counts the votes of the latest epochs in a row in which most were wrong.
type VoteStreak struct {
	VoteCounts

	Epochs int `json:"epochs,omitempty"`
	// emptyEpochs counts the latest epochs without a vote. A few of them do not end the streak.
	emptyEpochs int
}

// AddEpoch continues or ends the streak.
func (s *VoteStreak) AddEpoch(c VoteCounts) {
	switch {
	case 2*c.Wrong() > c.All:
		s.merge(c)
		s.Epochs++
		s.emptyEpochs = 0
	case c.All == 0 && s.Epochs > 0 && s.emptyEpochs < wrongEpochs:
		s.emptyEpochs++
	default:
		*s = VoteStreak{}
	}
}

// IsFault reports whether the streak is too long for chance.
func (s *VoteStreak) IsFault() bool { return s.Epochs >= wrongEpochs && s.Wrong() >= wrongVotes }
