package kit

import (
	"errors"
	"fmt"
)

const ExitHelp = `Exit codes: 0 success; 1 failure; 2 invalid flag, argument or environment variable;
3 timeout while keys or certificates were pending (repeat to continue); 4 no server
could answer, or the outcome is unknown (repeating is safe, except for a restore);
5 not enough free keys and deposits are disabled (nothing was allocated).`

// BadUsage is an invalid flag, argument or environment variable.
type BadUsage struct{ error }

func (u BadUsage) Unwrap() error { return u.error }

func UsageError(err error) error { return BadUsage{err} }

func Usagef(format string, args ...any) error { return BadUsage{fmt.Errorf(format, args...)} }

// ErrAttention makes a command exit with a failure. The error is not printed, because the command's
// output already has the reasons.
var ErrAttention = errors.New("the cluster needs attention")
