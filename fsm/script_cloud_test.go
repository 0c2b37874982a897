package fsm

import (
	"fmt"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A script has one logical cloud, with one user in one Kubernetes cluster.
const (
	scriptProject   = "project"
	scriptCloud     = "cloud"
	scriptReference = "east"
)

func (s *script) createCloud() string {
	s.r.describe(scriptProject, scriptCloud, scriptReference)
	return "ok"
}

func (s *script) cloud() string {
	action := readChoice(&s.args, map[string]fsmpb.ActOnCloud_Action{
		"instantiate": instantiate, "update": update, "rotate-key": rotateKey, "terminate": terminate,
	})
	return s.answer(&fsmpb.ActOnCloud{Project: scriptProject, Cloud: scriptCloud, Action: action})
}

func (s *script) generation() uint64 {
	return s.args.numberOr("generation", s.r.View().Cloud(scriptProject, scriptCloud).GetGeneration())
}

func (s *script) installKey() string {
	generation := s.generation()
	return s.answer(&fsmpb.InstallCloudKey{
		Project:    scriptProject,
		Cloud:      scriptCloud,
		Generation: generation,
		Key:        testCloudKey(generation),
	})
}

func (s *script) recordCSR() string {
	request := nextRequest(s.r.View().Certificate(scriptProject, scriptCloud, scriptReference))
	request.Round = s.args.number("round")
	return s.answer(&fsmpb.RequestCertificates{Requests: []*fsmpb.CertificateRequest{request}})
}

func (s *script) certificate() string {
	kind := readChoice(&s.args, map[string]fsmpb.CertificateObservation_Kind{
		"requested": fsmpb.CertificateObservation_KIND_REQUESTED,
		"approved":  fsmpb.CertificateObservation_KIND_APPROVED,
		"issued":    fsmpb.CertificateObservation_KIND_ISSUED,
		"denied":    fsmpb.CertificateObservation_KIND_DENIED,
		"lost":      fsmpb.CertificateObservation_KIND_LOST,
		"applied":   fsmpb.CertificateObservation_KIND_APPLIED,
	})
	o := s.r.seen(kind, scriptProject, scriptCloud, scriptReference)
	o.Generation = s.generation()
	o.Round = s.args.numberOr("round", o.GetRound())
	o.RequestUid = s.args.textOr("uid", fmt.Sprint("csr-", o.GetRound()))
	if kind == fsmpb.CertificateObservation_KIND_ISSUED {
		o.Pem = s.args.text("pem")
	}
	return s.answer(observations(o))
}

func (s *script) kubeconfig() string {
	result := s.submit(&fsmpb.DiscloseKubeconfig{
		Project: scriptProject, Cloud: scriptCloud, Generation: s.generation(), References: []string{scriptReference},
	})
	if result.Refusal == nil {
		s.requireAudited("kubeconfig.disclose", 1)
	}
	return refusalOr(result.Refusal, "the kubeconfig leaves")
}

func cloudFacts(v *View) (facts []fact) {
	for c := range v.AllClouds() {
		text := phrases{StateText(c.GetState()), fmt.Sprint("generation ", c.GetGeneration())}
		text.addIf(c.GetKey() == nil, "no key")
		facts = append(facts, fact{"cloud", text.join()})
	}
	for c := range v.Certificates(scriptProject, scriptCloud) {
		text := phrases{enumWord(c.GetState(), "CERTIFICATE_STATE_"), fmt.Sprint("round ", c.GetRound())}
		text.addIf(c.GetRequestUid() != "", "UID %s", c.GetRequestUid())
		text.addIf(c.GetPem() != "", "PEM %q", c.GetPem())
		facts = append(facts, fact{"certificate", text.join()})
	}
	for c := range v.Renewals() {
		facts = append(facts, fact{"renewal", fmt.Sprint("at ", asDuration(uint64(c.GetRenewWallMs())))})
	}
	for c := range v.AllOpenCertificates() {
		facts = append(facts, fact{"work for the leader", "in Kubernetes cluster " + c.GetReference()})
	}
	return facts
}
