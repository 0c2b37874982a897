package sso

import (
	"encoding/json"
	"fmt"
	"os"
	"time"
)

// One kubectl command runs its plugin about five times, and programs such as k9s run it
// continuously. Each run is a new process. So that not every run opens a browser tab or waits
// again, a failure is recorded in a file next to the contexts file, where later runs find it.
const (
	signInFailure  = "failed-sign-in"
	requestFailure = "failed-request"

	// signInCooldown is how long after a failed sign-in the plugin opens no browser. For the
	// program (such as k9s) that started the failed sign-in, it never opens one again.
	signInCooldown = time.Minute
	// credentialCooldown is how long a recorded failure is returned, without a new request, when
	// the same program asks for the same credential.
	credentialCooldown = 10 * time.Second
)

type failure struct {
	// Subject says which credential was requested.
	Subject string    `json:"subject,omitempty"`
	Reason  string    `json:"reason"`
	At      time.Time `json:"at"`
	// Program is the process ID of the program that ran the plugin.
	Program int `json:"program"`
}

func (f failure) isWithin(d time.Duration) bool { return time.Since(f.At).Abs() < d }

func (s Saved) failureFile(kind string) string { return s.Path + "." + s.Name + "." + kind }

// saveFailure ignores errors. A missing or partly written file only causes another attempt.
func (s Saved) saveFailure(kind, subject string, reason error) {
	text, err := json.Marshal(failure{Subject: subject, Reason: reason.Error(), At: time.Now(), Program: s.Program})
	if err == nil {
		_ = os.WriteFile(s.failureFile(kind), text, 0o600)
	}
}

func (s Saved) loadFailure(kind string) (f failure, found bool) {
	text, err := os.ReadFile(s.failureFile(kind))
	found = err == nil && json.Unmarshal(text, &f) == nil
	return f, found
}

// ForgetFailures lets the plugin try everything again. Call it after a sign-in.
func (s Saved) ForgetFailures() {
	_ = os.Remove(s.failureFile(signInFailure))
	_ = os.Remove(s.failureFile(requestFailure))
}

// failedSignIn returns an error if the plugin must not open a browser, because an earlier sign-in
// has failed.
func (s Saved) failedSignIn() error {
	f, found := s.loadFailure(signInFailure)
	sameProgram := f.Program == s.Program
	if found && (sameProgram || f.isWithin(signInCooldown)) {
		return fmt.Errorf("you are not signed in (%s): run %s", f.Reason, s.LoginCommand())
	}
	return nil
}

// RememberFailure records why a credential is unavailable, for [Saved.RecentFailure].
func (s Saved) RememberFailure(credential string, reason error) {
	s.saveFailure(requestFailure, credential, reason)
}

// RecentFailure returns why the same program has just failed to get a credential, or "" if it has
// not.
func (s Saved) RecentFailure(credential string) string {
	f, found := s.loadFailure(requestFailure)
	sameRequest := f.Program == s.Program && f.Subject == credential
	if found && sameRequest && f.isWithin(credentialCooldown) {
		return f.Reason
	}
	return ""
}
