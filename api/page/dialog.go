package page

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/page/action"
	"github.com/keysteward/keysteward/api/validators"
)

type dialogForm struct {
	*action.Dialog

	Address, Error string
	Form           url.Values
}

// Chosen returns the value of the radio button that is checked: the person's own after a refusal,
// and otherwise the first.
func (f dialogForm) Chosen() string {
	for _, c := range f.Choices {
		if c.Value == f.Form.Get("choice") && !c.Disabled {
			return c.Value
		}
	}
	return f.Choices[0].Value
}

func (s *Service) openDialog(c *httpserver.Call) (*action.Dialog, error) {
	o := s.cfg.Overview.Overview(c.Caller)
	return action.Open(c.Param("action"), action.Request{
		Call: c, Object: c.Query.Get("object"), Cluster: o.Cluster, Unused: o.Unused,
		ReleaseIsProof: s.cfg.Validators.Witness == validators.WitnessNone,
	})
}

func (s *Service) showDialog(c *httpserver.Call) (httpserver.Answer, error) {
	d, err := s.openDialog(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	return sendPage(c, http.StatusOK, "dialog", dialogForm{Dialog: d, Address: c.Request().URL.RequestURI()})
}

func (s *Service) submitDialog(c *httpserver.Call) (httpserver.Answer, error) {
	form, err := readForm(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	d, err := s.openDialog(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	err = d.Submit(form)
	if p, failed := errors.AsType[*problem.Problem](err); failed {
		return sendPage(c, p.Kind.Status, "dialog", dialogForm{
			Dialog: d, Address: c.Request().URL.RequestURI(), Error: p.Detail, Form: form,
		})
	}
	separator := "?"
	if strings.Contains(d.Back, "?") {
		separator = "&"
	}
	return seeOther(d.Back + separator + "done=" + url.QueryEscape(d.Outcome())), err
}
