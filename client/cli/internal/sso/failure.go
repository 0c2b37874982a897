package sso

import (
	"encoding/json"
	"fmt"
	"os"
	"time"
)

// One kubectl command runs its plugin about five times, and programs such as k9s run it without
// end. Each run is a new process, so a failure that has cost a browser tab or a wait is kept in a
// file beside the contexts, where the next runs find it.
const (
	signInFailure  = "failed-sign-in"
	requestFailure = "failed-request"

	// signInPause is how long no program opens a browser after a failed sign-in. The program that
	// began it never does so again.
	signInPause = time.Minute
	// credentialPause is how long one program gets the same failure for the same credential.
	credentialPause = 10 * time.Second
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

// saveFailure ignores errors. A file that is missing or torn costs only another attempt.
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
	if found && (sameProgram || f.isWithin(signInPause)) {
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
	if found && sameRequest && f.isWithin(credentialPause) {
		return f.Reason
	}
	return ""
}
