package clouds

import (
	"context"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/clouds/rsync"
)

func isLimit(r *rsync.Record) bool { return r.Has(kindResourceQuota) || r.Has(kindLimitRange) }

// installLimit installs one of a cloud's ResourceQuotas, or the LimitRange that sets its default resources. It creates a new
// object, unless replaceBlocked has chosen an old object to patch instead.
func (p *rsyncPass) installLimit(ctx context.Context, c *rsync.Context, namespace stage) stage {
	name := cloudName{c.Project, c.Cloud}
	old, inPlace := p.replaced[c.ID]
	if inPlace {
		c = c.InPlaceOf(old)
		object, kind, _ := strings.Cut(c.Resources[0], "+")
		p.remarks[name] = append(p.remarks[name], "rsync could not create another "+kind+" and patched "+object+
			"; it does not report whether the cluster accepts a patch: check it with kubectl")
	}
	result := p.install(ctx, c, namespace)
	p.limiting[c.Slot] = result.open
	if !inPlace && result.why.code != "" && p.cluster.Has(c.ID) {
		p.blocked = append(p.blocked, c)
	}
	return result
}

// replaceBlocked handles the quotas and limit ranges that cannot be created, for example because a quota limits the number
// of quotas. Instead of creating such an object, it patches an obsolete object of the same cloud and kind. It does not
// delete the obsolete object to make room, because that would leave the namespace without limits. Patching is only a
// fallback, because rsync reports success even if the cluster rejects a patch.
func (p *rsyncPass) replaceBlocked(ctx context.Context) {
	for _, c := range p.blocked {
		_, kind, _ := strings.Cut(c.Resources[0], "+")
		for _, r := range slices.DeleteFunc(p.cluster.Records(), func(r rsync.Record) bool { return !p.isReplaceable(&r, c) || !r.Has(kind) }) {
			if p.err != nil {
				return
			}
			var exists bool
			exists, p.err = p.cluster.Exists(ctx, r.ID)
			if exists {
				p.install(ctx, c.InPlaceOf(r), stage{})
				break
			}
		}
	}
}

// isReplaceable reports whether the old AppContext r may be overwritten with the new quota or limit range in c. It requires
// that r is obsolete and belongs to the same cloud. If r is an earlier revision of c, that is enough. If r holds a different
// limit, r must stay in force for as long as its own successor waits to be applied.
func (p *rsyncPass) isReplaceable(r *rsync.Record, c *rsync.Context) bool {
	return !p.wanted[r.ID] && r.Project == c.Project && r.Cloud == c.Cloud && r.Generation <= c.Generation &&
		(r.Slot == c.Slot || !p.limiting[r.Slot])
}
