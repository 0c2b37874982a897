package httpserver

import (
	"reflect"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/problem"
)

func absentFields(t reflect.Type, body *jsonbody.Object) map[string]bool {
	absent := make(map[string]bool)
	for _, field := range reflect.VisibleFields(t) {
		name, _, optional := strings.Cut(field.Tag.Get("json"), ",")
		if name != "" && !body.Has(name) {
			absent[name] = !optional
		}
	}
	return absent
}

// expectationPattern finds the part of a problem's detail that describes a valid value.
var expectationPattern = regexp.MustCompile(`[:"] ((?:expected|must be) .*)`)

// reportAbsence rewords a problem about a field that the caller did not send. A handler sees only
// the field's zero value, so it reports the field as invalid instead of missing.
func (c *Call) reportAbsence(p *problem.Problem) *problem.Problem {
	required, absent := c.absent[p.Field]
	if !absent || p.Kind != problem.InvalidField || strings.Contains(p.Detail, "required") {
		return p
	}
	if found := expectationPattern.FindStringSubmatch(p.Detail); found != nil {
		return problem.BadField(p.Field, "required: %s", found[1])
	}
	if required {
		return problem.BadField(p.Field, "required")
	}
	return p
}
