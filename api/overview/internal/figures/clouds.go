package figures

import (
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
)

func cloudFigures(f *facts.Facts, caller *access.Caller) wire.CloudFigures {
	sum := wire.CloudFigures{Counts: make(map[string]int64)}
	for name, p := range f.Projects {
		if !caller.SeesProject(name) {
			continue
		}
		sum.Kubeconfigs += p.Kubeconfigs
		sum.Ready += p.Ready
		for state, n := range p.Counts {
			sum.Counts[state] += n
		}
	}
	return sum
}
