package poolfile

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
)

// builder is the form in which a builder is read from a file. Unlike the API, it distinguishes a cap of 0 from none.
type builder struct {
	wire.Builder

	MaxExecutionPaymentGwei *int64 `json:"maxExecutionPaymentGwei"`
}

// shortForm reads a builder that is written as its URL alone.
func shortForm(text string, target any) bool {
	b, ok := target.(*builder)
	if ok {
		b.URL = text
	}
	return ok
}

// setBuilders takes the list that begins at a line of the file, and asks for the caps that it omits.
func (p *Pool) setBuilders(written []builder, line int) {
	builders := make([]wire.Builder, len(written))
	var undecided []string
	for i, b := range written {
		builders[i] = b.Builder
		if b.MaxExecutionPaymentGwei != nil {
			builders[i].MaxExecutionPaymentGwei = *b.MaxExecutionPaymentGwei
		} else if u, err := url.Parse(b.URL); err == nil { // The servers refuse an invalid URL.
			undecided = append(undecided, u.Host)
		}
	}
	p.Spec.Builders = &builders
	if len(undecided) == 0 {
		return
	}
	p.Cautions = append(p.Cautions, fmt.Sprintf("line %d: %s is missing for %s, so promised payments count as 0, "+
		"and a relay that promises its whole bid never wins: write unlimited or an amount to trust promises "+
		"(Lodestar first needs --allowDangerousTrustedPayments), or 0 to count only payments that the chain enforces",
		line, fieldCap, strings.Join(undecided, ", ")))
}
