package wire

import "time"

const (
	// MaxPlannedKeys is the limit of the public keys in a [PQPlanRequest]. A pool has no limit.
	MaxPlannedKeys = 150_000
	// PQPlanTime is how long a server may need for a plan while other programs do not answer.
	PQPlanTime = time.Minute
)
